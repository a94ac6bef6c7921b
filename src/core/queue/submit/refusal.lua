-- Where policies refuse work, before anything is stored. Included by the scripts that accept tasks and runs.

-- New work arrives: a root that has not been accepted before. `task`: its record. For a run, the hook is called for each
-- capability and tenant, and `task` has only those and the labels. `options`: see submission-codec.lua.
-- -> {"refused", name of the policy, details for its error ...} | nil
-- @hook refusal(task, options)
