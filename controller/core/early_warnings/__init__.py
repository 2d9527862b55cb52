"""What will stop a fleet later: retiring sizes and images, lack of quota, expiring certificates."""
