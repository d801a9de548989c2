"""A method that ForwardingResource does not pass on would silently get the default of Resource."""

import re

from needs import SOURCE

HEADERS = SOURCE / "participant-sdk/include/concordat"


def test_every_method_of_a_resource_is_passed_on():
    declared = re.findall(r"virtual [^~(]+?(\w+)\(", (HEADERS / "resource.hpp").read_text(encoding="utf-8"))
    wrapper = (HEADERS / "forwarding_resource.hpp").read_text(encoding="utf-8")
    assert "prepare" in declared
    assert re.findall(r"(\w+)\([^)]*\)[\w\s]+\{[\w\s]+inner_->\1\(", wrapper) == declared
