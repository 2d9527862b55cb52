"""A simulated Azure region in memory: scale sets, VMs, locks and quota of one subscription.

It is used by ``provider`` (the provider interface), by the emulator (ARM over HTTP) and by simulations in virtual
time. It never reads the wall clock, and all random numbers come from one seed, so the same calls at the same
virtual times give the same answers.

Read ``world.lifecycle`` (phases of a VM) first, then ``world.records`` (what is stored), ``region`` (the calls),
``provider`` and ``region_file`` (the state between commands).
"""
