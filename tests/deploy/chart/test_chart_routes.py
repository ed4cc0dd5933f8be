"""Each route has its own Gateway, and the chart warns of a staff route on a public one."""

import json

import pytest

from tests.deploy.chart.rendering import examples, named, of_kind, render, write_example

GUIDE = "operations/install.md"


def gateways(objects):
    return {
        route["metadata"]["name"].removeprefix("garant-"): [
            ref["name"] for ref in route["spec"]["parentRefs"]
        ]
        for route in of_kind(objects, "HTTPRoute")
    }


def warnings(objects):
    return {
        route["metadata"]["name"].removeprefix("garant-"): route["metadata"]["annotations"][
            "garant.ch/warning"
        ]
        for route in of_kind(objects, "HTTPRoute")
        if "annotations" in route["metadata"]
    }


def with_parents(**parents):
    options = (f"--set-json=httpRoute.{name}.parentRefs={json.dumps(refs)}" for name, refs in parents.items())
    return render("everything", *options)


def test_all_steps_of_the_installation_guide_keep_the_console_private(tmp_path):
    steps = (write_example(GUIDE, tmp_path / str(index), index) for index in range(len(examples(GUIDE))))
    objects = render("trial", *(f"--values={file}" for file in steps))
    public = {route: ["public"] for route in ("status", "portal", "receiver")}
    assert gateways(objects) == {"console": ["private"], **public}
    assert warnings(objects) == {}


def test_one_gateway_for_all_routes_still_works_with_a_warning_for_each_staff_route():
    objects = render("everything")
    assert list(gateways(objects).values()) == [["public"]] * 7
    assert set(warnings(objects)) == {"billing", "support", "status-api", "console"}
    assert warnings(objects)["console"] == (
        'httpRoute.console is for staff, but shares the Gateway "public" with the public httpRoute.status. '
        "Set httpRoute.console.parentRefs to a Gateway that only staff can reach."
    )


@pytest.mark.parametrize(
    ("console", "is_shared"),
    [
        ([{"name": "private", "namespace": "gateways"}], False),
        ([{"name": "public", "namespace": "intranet"}], False),
        ([{"name": "public", "namespace": "gateways", "sectionName": "staff"}], True),
        ([{"name": "private"}, {"name": "agents", "namespace": "garant"}], True),
    ],
)
def test_a_gateway_is_recognised_by_its_name_and_namespace(console, is_shared):
    objects = with_parents(console=console, receiver=[{"name": "agents"}])
    assert named(objects, "HTTPRoute", "garant-console")["spec"]["parentRefs"] == console
    assert ("console" in warnings(objects)) == is_shared


@pytest.mark.parametrize(("timeout", "expected"), [("", []), ("10m", [{"request": "10m"}])])
def test_the_timeout_can_be_changed_or_left_out(timeout, expected):
    routes = of_kind(render("everything", f"--set=httpRoute.console.timeout={timeout}"), "HTTPRoute")
    rules = [rule for route in routes for rule in route["spec"]["rules"]]
    assert [rule["timeouts"] for rule in rules if "timeouts" in rule] == expected
