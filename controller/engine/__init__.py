"""The part of the controller that acts. Start reading at ``reconciler``, which makes one pass.

Which VM is deleted, and the zone and name of a new one, are decided in ``controller.core``. No change is sent twice.
"""
