"""What a change would do to credits: the results that the status service sends, and how to ask for them."""
