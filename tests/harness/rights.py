"""The privileges that `concordat schema` grants to the logins of a service and of a relay, to be tried out."""

import re
import subprocess

from stack import program


def rights_of(role):
    """{(privilege, table or sequence)} that the role gets."""
    grants = re.findall(rf'^GRANT ([A-Z, ]+) ON (?:SEQUENCE )?([a-z_, ]+) TO "{role}"', printed_grants(), re.MULTILINE)
    return {(right, name) for rights, names in grants for right in rights.split(", ") for name in names.split(", ")}


def printed_grants():
    """The SQL for the roles shop and relay, without any migration."""
    options = ["--after", "999999", "--grant", "service=shop", "--grant", "relay=relay"]
    return subprocess.check_output([program("concordat"), "schema", "print", *options], text=True)
