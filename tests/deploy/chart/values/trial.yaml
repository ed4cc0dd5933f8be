# A trial: nothing is said.
{}
