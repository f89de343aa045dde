"""One cluster's lifetime with all features, as seeded steps. README.md says how a feature joins."""
