def notify(account):
    print(f"notified {account}", flush=True)
