"""Which Kafka a command uses."""

from cli.local.find_broker import find_kafka
from cli.local.run_state import Run, lock_home, write_run
from cli.platform.check_settings import Secrets, _kafka_settings


def test_the_named_kafka_comes_before_the_running_one_and_that_before_the_port(tmp_path, clean_environment):
    clean_environment.setenv("GARANT_HOME", str(tmp_path))
    clean_environment.setenv("GARANT_BILLING_PORT", "a mistake that does not concern Kafka")
    assert find_kafka().bootstrap == "127.0.0.1:29092"
    clean_environment.setenv("GARANT_BROKER_PORT", "1001")
    assert find_kafka().bootstrap == "127.0.0.1:1001"
    with lock_home(tmp_path):
        write_run(tmp_path, Run(1, "127.0.0.1:1002"))
        assert find_kafka().bootstrap == "127.0.0.1:1002"
        clean_environment.setenv("GARANT_KAFKA_BOOTSTRAP", "127.0.0.1:1003")
        assert find_kafka().bootstrap == "127.0.0.1:1003"


def test_the_check_uses_the_port_also_with_the_login_of_a_service(tmp_path, clean_environment):
    settings = {"HOME": str(tmp_path), "BROKER_PORT": "1001", "KAFKA_SECURITY_PROTOCOL": "SASL_PLAINTEXT"}
    for name, value in settings.items():
        clean_environment.setenv(f"GARANT_{name}", value)
    (tmp_path / "sla").mkdir()
    (tmp_path / "sla" / "kafka-password").write_text("secret")
    assert _kafka_settings("sla", Secrets(tmp_path)).bootstrap == "127.0.0.1:1001"
