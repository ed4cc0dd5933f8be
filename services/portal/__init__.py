"""The portal: the pages on which customers see their own figures, served by a process of its own."""
