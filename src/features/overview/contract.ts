// The schema of the overview: what needs a person, and how busy the fleet is.
import { z } from 'zod';

/** What may need a person, in the order of the answer. */
export const NEED_KINDS = [
  'server_away',
  'no_manager',
  'failures',
  'no_agent',
  'stalled',
  'breaker_open',
  'trigger_stopped',
  'server_degraded',
  'paused',
  'approval',
  'vote',
] as const;
export type NeedKind = (typeof NEED_KINDS)[number];

export const need = z.strictObject({
  kind: z.enum(NEED_KINDS).meta({
    description:
      'server_away: RabbitMQ cannot be reached, or takes no messages. failures: tasks that died in the same way. trigger_stopped: the tasks of a trigger did not help. no_agent: tasks wait, and no agent that is online offers their capability. stalled: tasks have waited for 30 s although agents have free slots. server_degraded: a node, replica or Sentinel is down, or Redis may evict data.',
  }),
  title: z.string().meta({ description: 'What is wrong, in a sentence without a full stop.' }),
  detail: z.string().optional().meta({
    description: 'Text of a program or a person, such as an error message, the reason of a pause or a question.',
  }),
  note: z.string().optional().meta({ description: 'What else matters, in whole sentences.' }),
  since: z.string().optional(),
  last_at: z.string().optional().meta({ description: 'When it happened last.' }),
  until: z.string().optional().meta({ description: 'When it ends by itself.' }),
  count: z.int().meta({ description: 'How many tasks it is about; for a vote, how many people.' }),
  count_is_more: z.literal(true).optional().meta({ description: 'Not all were counted: there are at least `count`.' }),
  capability: z.string().optional(),
  agent: z.string().optional(),
  task: z.string().optional(),
  key: z.string().optional().meta({ description: 'The approval that the handler of the task named so.' }),
  question: z.string().optional().meta({ description: 'What that approval asks.' }),
  fingerprint: z.string().optional().meta({ description: 'Selects the dead letters of these failures.' }),
  breaker: z.string().optional(),
  vote: z.string().optional(),
  trigger: z.string().optional(),
  command: z.string().meta({ description: 'The command that repairs it, or shows more.' }),
});
export type Need = z.infer<typeof need>;

export const capabilityState = z.strictObject({
  capability: z.string(),
  waiting: z.int().meta({ description: 'Tasks that are ready, and that no agent runs yet.' }),
  waiting_is_more: z
    .literal(true)
    .optional()
    .meta({ description: 'Not all were counted: there are at least `waiting`.' }),
  paused: z.boolean(),
  agents: z.int().meta({ description: 'How many online agents offer it.' }),
  slots: z.int().meta({ description: 'The slots of these agents. They may offer other capabilities too.' }),
  busy: z.int().meta({ description: 'How many of its tasks run.' }),
  completed: z.array(z.int()).meta({
    description: 'Tasks that completed in each of the last 20 minutes, the oldest first. The last one is not over.',
  }),
  dead: z.array(z.int()).meta({ description: 'The same for tasks that died.' }),
  last_minute: z.int().meta({ description: 'Tasks that completed in the last full minute.' }),
  typical_ms: z
    .int()
    .optional()
    .meta({ description: 'The median time of the attempts that completed in these minutes. Missing: none did.' }),
});
export type CapabilityState = z.infer<typeof capabilityState>;

export const overview = z.strictObject({
  at: z.string().meta({ description: 'When it was computed. An API does that at most once a second.' }),
  total: z.int().meta({ description: 'How many things need a person, including those that are not listed.' }),
  needs: z.array(need).meta({ description: 'The most urgent kind first; within a kind, the largest first.' }),
  more: z
    .partialRecord(z.enum(NEED_KINDS), z.int())
    .meta({ description: 'How many needs of a kind are not listed: of each, at most 20 are.' }),
  agents: z.strictObject({ online: z.int(), draining: z.int() }),
  slots: z.strictObject({ total: z.int(), busy: z.int() }).meta({ description: 'Of the agents that are online.' }),
  finished_last_minute: z.int().meta({
    description: 'Tasks that completed in the last full minute. API processes count them while they run.',
  }),
  capabilities: z.array(capabilityState).meta({
    description: 'Capabilities with work or a problem: first those with a problem, then by name; at most 200.',
  }),
  idle: z.array(z.string()).meta({ description: 'The other capabilities that agents offer, at most 200.' }),
});
export type Overview = z.infer<typeof overview>;
