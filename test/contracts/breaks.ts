// The intended changes of the surface since the latest release, by the name under which the changelog gives their upgrade step.
export const BREAKS: Readonly<Record<string, RegExp>> = {
  '0.2':
    /(MUSTER_DEFAULTS|\/defaults) (does not take|is undefined by default, and was) "0\.2"|DefaultsLevel can no longer be "0\.2"/,
  agents_without_level: /\/agents_without_level is gone/,
  continuing: /\/continuing is gone/,
  MUSTER_PACK: /\bMUSTER_PACK is gone/,
  packs: /[pP]lan\.packs is gone/,
  'strict=False': /Agent\.workflow, parameters, strict, default was "False"/,
  changedPrompt: /ModelOptions\.changedPrompt is gone/,
  changed_prompt: /parameters, changed_prompt is gone/,
  'World.warnings': /World(\.|, members, )warnings.* is gone/,
  'client.tasks()': /\.tasks, parameters, limit, default was/,
  renew_keys: /parameters, renew_keys, default was/,
  'tree=False': /\.cancel, parameters, tree, default was/,
  'tenant=None': /\.(tasks|approvals|list), parameters, (tenant|labels|run|root|parent), default was "None"/,
  'waiting-votes': /waiting-votes.*limit is undefined by default/,
  hasRival: /ModelRecord\.prompt\.hasRival is gone/,
  'agent.schema_unenforced': /agent\.schema_unenforced/,
  finished_last_minute: /finished_last_minute/,
  drain: /AgentOptions\.drain is gone/,
  // A union that contains Client is then compared with its other members.
  'client.instance':
    /Client\.instance is gone|ChatHandlerOptions\.client is no longer|WorkflowCode\.(id|offers|start) is gone/,
  MemoryWorld: /MemoryWorld\.\w+ is gone/,
  'Tampering.store': /Tampering\.store is gone/,
  'Tampering.breakers': /Tampering\.breakers is gone/,
  'Entry.queued': /Entry\.queued can no longer be/,
  // The union of Flow and Context reaches findings, and Flow is then compared with Context.
  confidence: /findings.*confidence (may be missing|can now be absent)|durable\(argument 1\)\.\w+ is gone/,
  'GET /api/v1/tasks/ID/result': /tasks\/\{task_id\}\/result: \/path task_id has the pattern/,
  // They expire within an hour.
  unplaced: /muster:unplaced:\S+ is gone/,
};
