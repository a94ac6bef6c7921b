// The self-healing workflow: checks a site, has several agents diagnose it in parallel, applies the most confident
// suggestion and checks again. After a limited number of rounds it escalates to a person.

import { capability, errorRecord, type Flow, workflow } from 'muster';
import { z } from 'zod';
import {
  breakDemoSiteContract,
  checkSiteContract,
  deploySiteContract,
  diagnoseChangesContract,
  diagnoseHealthContract,
  diagnoseLogContract,
  repairSiteContract,
} from '../capabilities.js';
import type { Diagnosed, diagnoseInput } from '../diagnosis.js';
import { damages, demoSite, repairs, siteField } from '../sites.js';
import { changeOf } from './change.js';

export const selfHealingInput = z.strictObject({
  site: siteField.optional().describe('The name of the site; default: a demo site, which is deployed and then broken'),
  damage: z
    .enum([...damages, 'release'])
    .default('process')
    .describe('What to break in the demo: the server process, a file, or the release. Ignored with `site`'),
  rounds: z.int().min(1).max(10).default(3).describe('How many repairs to try before escalating to a person'),
});

export const selfHealingOutput = z.object({
  status: z.enum(['healthy', 'healed', 'needs_person']),
  summary: z.string().describe('A human-readable account of the problem and the repairs'),
  site: z.string(),
  url: z.string().nullable(),
  repairs: z.array(z.object({ repair: z.enum(repairs), cause: z.string() })),
  session: z.string().nullable().describe('The session with all findings; null if nothing was wrong'),
});

export const selfHealingContract = capability('self-healing', {
  input: selfHealingInput,
  output: selfHealingOutput,
  description: 'Diagnoses a site, repairs it and checks it again',
  costEstimate: '~10s compute',
  tags: ['serve'],
});

export const selfHealing = workflow(selfHealingContract, async (input, flow) => {
  const site = input.site ?? (await brokenDemoSite(input.damage, flow));
  const done: { repair: (typeof repairs)[number]; cause: string }[] = [];
  let session: string | null = null;
  /** The findings that led to the last repair. */
  let right: readonly string[] = [];
  /** Why the last repair failed, if it did. */
  let failed: string | undefined;
  for (let round = 1; ; round++) {
    const state = await checked(site, round, flow);
    const about = { site, url: typeof state === 'string' ? null : state.url || null, repairs: done, session };
    if (typeof state === 'string') {
      const summary = `A person is needed. ${state}`;
      if (session !== null) await ended(session, summary, undefined, flow);
      return { ...about, status: 'needs_person', summary };
    }
    const name = state.url || site;
    if (state.isHealthy) {
      if (session === null) return { ...about, status: 'healthy', summary: `${name} is healthy.` };
      const { cause, repair } = done.at(-1)!;
      const how = failed === undefined ? `Fixed by: ${REPAIR_LABELS[repair]}.` : `The last repair failed: ${failed}`;
      const summary = `${name} is healthy again. Cause: ${cause} ${how}`;
      await ended(session, summary, failed === undefined ? right : undefined, flow);
      return { ...about, status: 'healed', summary };
    }
    session ??= await opened(site, flow);
    const tried = new Set(done.map(({ repair }) => repair));
    const found = done.length >= input.rounds ? [] : await diagnosed({ session, state }, round, flow);
    const best = found
      .filter(({ repair }) => repair !== null && !tried.has(repair))
      .reduce<Diagnosed | undefined>((a, b) => (a === undefined || b.confidence > a.confidence ? b : a), undefined);
    if (best?.repair == null) {
      const [problem] = state.problems;
      const tries = done.map(({ repair }) => REPAIR_LABELS[repair]).join(', ') || 'no repair was available';
      const summary = `A person is needed: ${name} is not healthy. ${problem?.path}: ${problem?.what}. Tried: ${tries}. ${failed === undefined ? '' : `${failed} `}'muster session findings ${session}' shows what the agents found.`;
      await ended(session, summary, undefined, flow);
      return { ...about, session, status: 'needs_person', summary };
    }
    const { repair, cause } = best;
    right = found.filter((each) => each.repair === repair || each.repair === null).map(({ finding }) => finding);
    done.push({ repair, cause });
    const release = state.releases.at(-1)!.id;
    // If the repair fails, the next check finds the site still broken.
    failed = await flow
      .task(`repair ${round}`, repairSiteContract, { site, repair, release })
      .then((result) => (result.done ? undefined : 'Another release had been deployed.'), ifStepFailed);
  }
});

const REPAIR_LABELS = {
  restart: 'restarting its process',
  restore_files: 'restoring its files as they were deployed',
  roll_back: 'rolling back to the earlier release',
} as const;

async function brokenDemoSite(damage: z.infer<typeof selfHealingInput>['damage'], flow: Flow): Promise<string> {
  const { repo, base, head } = await changeOf({}, 'unstyled', flow);
  await flow.task('deploy the demo site', deploySiteContract, { repo, head: base, name: demoSite });
  if (damage === 'release') await flow.task('break it', deploySiteContract, { repo, head, name: demoSite });
  else await flow.task('break it', breakDemoSiteContract, { damage });
  return demoSite;
}

/** Returns the site's state, or the error message if the check failed. */
async function checked(site: string, round: number, flow: Flow) {
  try {
    return await flow.task(`check ${round}`, checkSiteContract, { site });
  } catch (error) {
    return ifStepFailed(error);
  }
}

/** Returns the message of a failed task. Rethrows other errors, which end the attempt. */
function ifStepFailed(error: unknown): string {
  const { code, message, cause } = errorRecord(error);
  if (code !== 'STEP_FAILED') throw error;
  return cause?.message ?? message;
}

/** The session holds all of the workflow's findings and is named after the workflow. */
const opened = (site: string, flow: Flow): Promise<string> =>
  flow.step('open a session', async () => {
    const id = flow.id.replaceAll('.', '-');
    try {
      await flow.context.client.sessions.start(id, {
        topic: `What is wrong with ${site}?`.slice(0, 200),
        context: { site },
      });
    } catch (error) {
      // An earlier attempt may have opened the session.
      if (errorRecord(error).code !== 'SESSION_EXISTS') throw error;
    }
    return id;
  });

async function diagnosed(input: z.infer<typeof diagnoseInput>, round: number, flow: Flow): Promise<Diagnosed[]> {
  const found = await flow.all({
    [`health ${round}`]: [diagnoseHealthContract, input],
    [`log ${round}`]: [diagnoseLogContract, input],
    [`changes ${round}`]: [diagnoseChangesContract, input],
  });
  return Object.values(found);
}

/** `right` lists the findings that proved correct, or is undefined if that is unknown. */
const ended = (session: string, outcome: string, right: readonly string[] | undefined, flow: Flow): Promise<void> =>
  flow.step('end the session', async () => {
    try {
      await flow.context.client.sessions.at(session).complete({ outcome, ...(right && { right }) });
    } catch (error) {
      // An earlier attempt may have completed the session.
      if (errorRecord(error).code !== 'SESSION_COMPLETED') throw error;
    }
  });
