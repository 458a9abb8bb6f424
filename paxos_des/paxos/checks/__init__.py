"""The checks of ballots, promises and votes. They share no code with the roles that they judge."""
