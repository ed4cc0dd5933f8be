"""Debian's Prometheus and blackbox exporter, on the loopback interface."""

import subprocess
from contextlib import contextmanager, suppress

import yaml

from cli.local.ports import free_port
from garant.client import send_request
from tests.kit.plugins.selection import find_program
from tests.kit.waiting import eventually


@contextmanager
def running_server(program, folder, configuration, ready_path, *arguments):
    """Yields the process and its address once it is ready."""
    address, file, log = f"127.0.0.1:{free_port()}", folder / f"{program}.yaml", folder / f"{program}.log"
    file.write_text(yaml.safe_dump(configuration))
    command = [find_program(program), f"--config.file={file}", f"--web.listen-address={address}", *arguments]
    with log.open("wb") as output:
        process = subprocess.Popen(command, stdout=output, stderr=output)

    def is_ready():
        assert process.poll() is None, log.read_text()
        with suppress(OSError):
            return send_request("GET", f"http://{address}{ready_path}").status == 200

    try:
        eventually(is_ready)
        yield process, address
    finally:
        process.kill()
        process.wait()


def running_exporter(folder):
    modules = {name: {"prober": name, name: {"preferred_ip_protocol": "ip4"}} for name in ("http", "tcp")}
    return running_server("prometheus-blackbox-exporter", folder, {"modules": modules}, "/-/healthy")


def running_prometheus(folder, jobs=()):
    """It answers under /prometheus, as Mimir does, and has the blocks in `folder`/data."""
    return running_server(
        "prometheus",
        folder,
        {"global": {"scrape_interval": "1s"}, "scrape_configs": list(jobs)},
        "/prometheus/-/ready",
        f"--storage.tsdb.path={folder / 'data'}",
        "--storage.tsdb.retention.time=100y",
        "--web.route-prefix=/prometheus",
    )


def probe_job(module, exporter, *targets):
    """A job with the usual relabelling, which makes what is probed the `instance`."""
    return {
        "job_name": module,
        "metrics_path": "/probe",
        "params": {"module": [module]},
        "static_configs": [{"targets": list(targets)}],
        "relabel_configs": [
            {"source_labels": ["__address__"], "target_label": "__param_target"},
            {"source_labels": ["__param_target"], "target_label": "instance"},
            {"target_label": "__address__", "replacement": exporter},
        ],
    }


def write_blocks(folder, series):
    """Stores samples, given by their labels as (ms, value), where `running_prometheus` finds them."""
    lines = [
        f"probe_success{{{labels}}} {value} {at / 1_000}" for labels in series for at, value in series[labels]
    ]
    (folder / "samples.txt").write_text("\n".join(["# TYPE probe_success gauge", *lines, "# EOF\n"]))
    arguments = "tsdb create-blocks-from openmetrics --max-block-duration=1000h samples.txt data"
    subprocess.run(
        [find_program("promtool"), *arguments.split()], cwd=folder, check=True, capture_output=True
    )
