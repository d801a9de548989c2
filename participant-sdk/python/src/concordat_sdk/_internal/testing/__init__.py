"""The classes that `concordat_sdk.testing` exports."""
