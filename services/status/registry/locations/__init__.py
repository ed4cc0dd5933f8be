"""The agents and other monitors that report over HTTPS, as staff see and change them."""
