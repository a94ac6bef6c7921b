// Schemas of the state of releases, of the comparison of a canary, and of the result of a move.
import { z } from 'zod';
import { name, releaseName, taskId } from '../../../base/names.js';

const factor = z.number().min(1).max(1000).optional();

/** A canary is rolled back if it exceeds one of the limits that are set, in one capability. */
export const rollbackRule = z.strictObject({
  max_extra_failures: z.number().min(0).max(100).optional().meta({
    description: "By how many percentage points its share of failed requests may exceed the current release's.",
  }),
  max_duration_ratio: factor.meta({
    description: "The most that its median duration may be, divided by the current release's.",
  }),
  max_cost_ratio: factor.meta({
    description: "The most that its mean cost per request may be, divided by the current release's.",
  }),
  min_requests: z.int().min(1).max(200).optional().meta({
    description: 'How many requests both releases must have finished before they are judged. Default: 20.',
  }),
});
export type RollbackRule = z.infer<typeof rollbackRule>;

const ofService = name.optional().meta({
  description: 'Changes only the service that offers this capability. Default: all services of the release.',
});

export const rollbackOptions = z.strictObject({
  reason: z.string().trim().min(1).max(500).optional(),
  capability: ofService,
});

export const promotion = z.strictObject({
  capability: ofService,
  percent: z.int().min(0).max(100).default(100).meta({
    description: 'Its share of new work. 100 makes it the current release, 1 to 99 a canary, and 0 holds it back.',
  }),
  rollback_if: rollbackRule.optional().meta({ description: 'When a manager rolls the canary back. Default: never.' }),
});

export const moveOptions = z.strictObject({
  to: releaseName.optional().meta({ description: 'Default: the current release of each capability.' }),
  ids: z.array(taskId).min(1).max(1000).optional().meta({
    description: 'Only these tasks, with their compensation and their children. Default: all that are pinned.',
  }),
  force: z.string().trim().min(1).max(500).optional().meta({
    description:
      'Moves tasks without a check. They may repeat or skip effects. The value is the reason, which is recorded.',
  }),
  dry_run: z.boolean().optional().meta({ description: 'Checks the tasks, and moves none.' }),
});

const side = z.strictObject({
  requests: z.int().meta({ description: 'The number of finished requests that were read.' }),
  failed: z.int(),
  unfinished: z.int().optional().meta({ description: 'Further requests that have started or are overdue.' }),
  impaired: z.int().optional().meta({
    description: 'Requests that are not dead, but have lost an agent, are overdue, or failed before a breaker opened.',
  }),
  lost: z.int().optional().meta({ description: 'Requests that have lost an agent.' }),
  median_ms: z.int().optional().meta({ description: 'From submission to completion. Absent if none has completed.' }),
  cost: z.record(z.string(), z.number()).meta({ description: 'The mean cost of a request, by unit.' }),
});
export type Side = z.infer<typeof side>;

export const comparison = z.strictObject({
  capability: z.string(),
  against: z.string().optional().meta({ description: 'The current release. Absent if its agents name no release.' }),
  breaker_open: z.boolean().optional().meta({ description: "Set if the canary's circuit breaker is open." }),
  canary: side,
  current: side,
});
export type Comparison = z.infer<typeof comparison>;

const serviceState = z.strictObject({
  /** As its agents state it. */
  name: z.string(),
  status: z.enum(['current', 'canary', 'standby', 'draining', 'stranded', 'retired']).meta({
    description:
      'current: it takes the new work of a capability. canary: it takes a share. standby: it would take new work if it had a ready agent, or is held until its promotion. draining: it only finishes its pinned tasks. stranded: it has pinned tasks, but no agent. retired: it has no work, and receives none.',
  }),
  can_shut_down: z.boolean().meta({ description: 'Whether no work needs its agents.' }),
  percent: z.int().meta({ description: 'As it was promoted. 0: it is held or was rolled back.' }),
  rank: z.int().optional().meta({ description: 'Of two releases of one service, the newer has the higher rank.' }),
  agents: z.int().meta({ description: 'The number of its online agents.' }),
  pinned: z.int().meta({ description: 'The number of unfinished tasks that are pinned to it.' }),
  has_runs: z.boolean().optional().meta({ description: 'Set if runs that began on it are unfinished.' }),
  capabilities: z.array(z.string()).meta({ description: 'All that it has offered.' }),
  current_for: z.array(z.string()).meta({ description: 'The capabilities whose current release it is.' }),
  current_for_tags: z.array(z.string()).optional().meta({
    description: 'Set if it takes new work only because no newer release has agents with these tags.',
  }),
  /** When its first agent joined, or it was first promoted. */
  first_seen_at: z.string(),
  /** The limits of a canary. */
  rollback_if: rollbackRule.optional(),
  /** Set from a rollback until the next promotion. */
  rolled_back: z.strictObject({ by: z.string(), at: z.string(), reason: z.string().optional() }).optional(),
});
export type ServiceRelease = z.infer<typeof serviceState>;

export const releaseState = serviceState.extend({
  services: z
    .array(serviceState)
    .optional()
    .meta({ description: 'The state of each service, if several use this name.' }),
});
export type Release = z.infer<typeof releaseState>;

export const releaseDetails = releaseState.extend({
  comparisons: z.array(comparison).meta({
    description: 'For a canary: the latest requests of each capability since it was promoted.',
  }),
});
export type ReleaseDetails = z.infer<typeof releaseDetails>;

export const STAY_REASONS = ['running', 'no_target', 'misfit', 'unproven', 'follows', 'changed'] as const;

export const stay = z.strictObject({
  id: z.string(),
  capability: z.string(),
  reason: z.enum(STAY_REASONS).meta({
    description:
      'running: an attempt is running. no_target: no agent of the target could run it. misfit: the code does not fit its history or input. unproven: it could not be checked completely. follows: its parent or workflow stays. changed: it ran or ended during the check.',
  }),
  message: z.string(),
});
export type Stay = z.infer<typeof stay>;

export const moveReport = z.strictObject({
  /** The release that the tasks were pinned to. */
  release: z.string(),
  /** If true, nothing was changed. */
  dry_run: z.boolean(),
  moved: z
    .record(z.string(), z.int())
    .meta({ description: 'The number of tasks that moved, or would, by target release.' }),
  stayed: z.partialRecord(z.enum(STAY_REASONS), z.int()).meta({ description: 'The number of other tasks, by reason.' }),
  tasks: z.array(stay).meta({ description: 'Up to 1,000 of those, each with its reason.' }),
});
export type MoveReport = z.infer<typeof moveReport>;

/** The parameters of CHECK_ACTION. */
export const checkRequest = z.object({ ids: z.array(taskId) });

/** By id: why the code does not provably fit a workflow, or null if it does. */
export type Verdicts = Readonly<Record<string, Pick<Stay, 'reason' | 'message'> | null>>;
