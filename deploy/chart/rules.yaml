# RULES_VERSION of services/sla/projections/rules_version.py: a test compares. It is in the name of the SLA service's StatefulSet, so that
# other rules are another StatefulSet and never a rolling update in which two versions run side by side.
rulesVersion: 11
