// `muster workflow check` and `muster workflow rehearse` as functions, for tests.
import { z } from 'zod';
import { startTrialAgent } from '../../app/agent/agent.js';
import type { AgentDefinition } from '../../app/agent/define.js';
import type { Client } from '../../app/client/client.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import type { Offer } from '../../core/worker/capability.js';
import { fileRecords } from '../../core/workflows/histories/file-records.js';
import type { RecordQuery, RecordSource } from '../../core/workflows/histories/record.js';
import { storedRecords } from '../../core/workflows/histories/stored-records.js';
import { checkRecords } from '../../integrations/changes/check.js';
import { checkText } from '../../integrations/changes/check-text.js';
import type {
  CheckOptions,
  CheckReport,
  RehearsalOptions,
  RehearsalReport,
} from '../../integrations/changes/contract.js';
import { rehearsalText } from '../../integrations/changes/rehearsal-text.js';
import { rehearseRecords } from '../../integrations/changes/rehearse.js';

/** Workflows, or agents that offer them. Other capabilities are ignored. */
export type WorkflowCode = Offer | AgentDefinition | readonly (Offer | AgentDefinition)[];

export interface Histories extends Pick<RecordQuery, 'types' | 'tenant' | 'ids' | 'last'> {
  /** The path of what `muster workflow export` wrote, or a client whose stores have the workflows. */
  readonly from: string | Client;
}

/** `text`: the summary that the command prints. */
type Printable<Report> = Report & { readonly text: string };

const SHARED = { from: true, types: true, tenant: true, ids: true, last: true, signal: true } as const;
const DEFAULT_LAST = 100;

/** Runs the code against the histories of unfinished workflows. No step starts, but the code between steps runs. */
export async function checkWorkflows(
  code: WorkflowCode,
  options: Histories & CheckOptions,
): Promise<Printable<CheckReport>> {
  checkOptions('checkWorkflows', options, { ...SHARED, onWorkflow: true, release: true });
  const { from, types, tenant, ids, last, ...rest } = options;
  const report = await checkRecords(startTrialAgent, offersOf(code), sourceOf(from), {
    ...rest,
    isPartial: ![code].flat().some((each) => 'offers' in each),
    query: queryOf({ types, tenant, ids, last }),
  });
  return { ...report, text: checkText(report) };
}

/** Runs the code on the `last` completed requests (default: 100). Changed model calls are live, and no tool runs. */
export async function rehearseWorkflows(
  code: WorkflowCode,
  options: Histories & RehearsalOptions<WorkflowCode>,
): Promise<Printable<RehearsalReport>> {
  const own = { budget: true, baseline: true, score: true, ignore: true, concurrency: true, onCase: true } as const;
  checkOptions('rehearseWorkflows', options, { ...SHARED, ...own });
  const { from, types, tenant, ids, last = DEFAULT_LAST, baseline, ...rest } = options;
  const report = await rehearseRecords(startTrialAgent, offersOf(code), sourceOf(from), {
    ...rest,
    baseline: baseline && offersOf(baseline),
    query: queryOf({ types, tenant, ids, last }),
  });
  return { ...report, text: rehearsalText(report) };
}

const selection = z.object({
  types: z.array(z.string()).min(1).optional(),
  tenant: z.string().optional(),
  ids: z.array(z.string()).min(1).optional(),
  last: z.int().min(1).optional(),
});

const queryOf = (given: RecordQuery): RecordQuery => validate(selection, given, 'The selection of workflows');

function offersOf(code: WorkflowCode): Offer[] {
  const offers = [code].flat().flatMap((each) => (each as AgentDefinition)?.offers ?? (each as Offer));
  if (offers.every((each) => typeof each?.invoke === 'function')) return offers;
  throw InvalidInput('The code', 'it must be the result of workflow() or agent(), or an array of them');
}

function sourceOf(from: Histories['from']): RecordSource {
  if (typeof from === 'string') return fileRecords(from);
  if (from?.instance === undefined)
    throw InvalidInput("The option 'from'", 'it must be the path of an export, or a client');
  return storedRecords(from.instance.ports, { config: from.instance.config });
}
