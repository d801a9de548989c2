import atexit

worker_class = "gthread"
threads = 48


def post_worker_init(worker):
    from bank.transactions import service

    service.start()
    atexit.register(service.stop)
