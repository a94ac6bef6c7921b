// Many tests start agents without a manager, and rely on its work not being done. A test of stand-ins sets it to 'on'.
process.env.MUSTER_STAND_IN = 'off';
// Others take an agent's tasks from it by starting a second agent with its id.
process.env.MUSTER_REPLICAS = 'off';
