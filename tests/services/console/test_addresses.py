"""Every page and form of the console can be reached at its address."""

from itertools import combinations

from services.console.staff.screen import find_screens


def test_no_route_takes_the_address_of_a_later_one():
    routes = [route for screen in find_screens() for route in screen.routes.routes]
    hidden = [
        (earlier.path, later.path)
        for earlier, later in combinations(routes, 2)
        if earlier.methods & later.methods and earlier.path_regex.match(later.path)
    ]
    assert routes
    assert hidden == []
