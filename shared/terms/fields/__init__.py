"""Each field of the terms, described once for files, the editor, comparisons, the SLA page and audits."""
