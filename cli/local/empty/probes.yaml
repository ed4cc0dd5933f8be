# From where your targets are probed, and which addresses may be. Add the targets in the console, or with
# `garant target add`. This file is yours to edit: Garant never writes it again.

# Each name is an agent on this machine, from the next `garant up` on. Targets keep the locations that they
# were added with, so choose the name first.
locations: [local]

# Public addresses may always be probed. `private` adds your own network, `loopback` this machine.
allow: [private]
