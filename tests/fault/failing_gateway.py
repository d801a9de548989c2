"""An nginx that answers a quarter of all requests itself, with its own error pages.

Half of these never reach the service. The other half are passed on by `mirror`, and their answers are dropped.
"""

import collections

from stack import Program

STATUSES = (403, 404, 502, 503)
FAILURES = [f"{moment}-{status}" for moment in ("before", "after") for status in STATUSES]


def make_gateway(folder, port, service_port, rng):
    places = " ".join(
        f"{kind}_temp_path {folder}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    )
    shares = " ".join(f"3% {failure};" for failure in FAILURES)
    service = f"proxy_pass http://127.0.0.1:{service_port}$request_uri;"
    pages = "\n".join(
        f"""location = /before-{status} {{ add_header Retry-After $pause always; return {status}; }}
            location = /after-{status} {{ mirror /mirror; proxy_pass http://127.0.0.1:{port}/page/{status}; }}
            location = /page/{status} {{ access_log off; add_header Retry-After $pause always; return {status}; }}"""
        for status in STATUSES
    )
    (folder / "nginx.conf").write_text(f"""
        daemon off; pid {folder}/nginx.pid; error_log stderr; events {{}}
        http {{
            {places}
            split_clients "{rng.random()} $connection $connection_requests" $way {{
                {shares} * passed;
            }}
            map $status $pause {{ 503 1; }}
            log_format ways $way;
            access_log {folder}/ways ways;
            server {{
                listen 127.0.0.1:{port};
                location / {{ rewrite ^ /$way last; }}
                location = /ready {{ access_log off; return 200; }}
                location = /passed {{ {service} }}
                location = /mirror {{ internal; {service} }}
                {pages}
            }}
        }}""")
    command = ["/usr/sbin/nginx", "-e", "stderr", "-p", folder, "-c", folder / "nginx.conf"]
    return Program("nginx", command, folder / "nginx.log")


def failures_in_log(folder):
    return collections.Counter(way for way in (folder / "ways").read_text().split() if way != "passed")
