// The actions diagnose and apply_fix. Only the infrastructure agent holds sites, so the other agents that offer these
// actions pass each call on to it. A task therefore has the same result whichever agent takes it.

import { type Context, capability, type Offer, validate } from 'muster';
import { quoted } from 'muster/repositories';
import { z } from 'zod';
import { allDiagnoses } from '../diagnosis.js';
import { lastConfirmed } from '../site-store.js';
import { repairSite, repairs, type SiteState, siteNames } from '../sites.js';
import { environmentField, healthCheck, notDeployed, stateOf } from './environment.js';

const FORWARD_TIMEOUT_MS = 600_000;

const fix = z.object({ environment: environmentField, release: z.string(), repair: z.enum(repairs) });

const issue = z.union([
  z.string().max(10_000),
  z.object({
    environment: environmentField.nullish(),
    release: z.string().nullish(),
    description: z.string().max(10_000).nullish(),
  }),
]);

const diagnosis = z.object({
  environment: z.string().nullable(),
  diagnosis: z.string().describe('The most likely cause, or why there is no fix'),
  confidence: z.number().describe('In the fix, from 0 to 1. 0 if there is none'),
  fix_parameters: fix.nullable().describe('For apply_fix; null if there is no fix'),
  findings: z.array(z.object({ source: z.string(), cause: z.string() })),
});

const diagnose = capability('diagnose', {
  input: z.object({
    issue: issue.describe('An issue of health_check, or a description that names the environment'),
    environment: environmentField.nullish().describe('For an issue that names none'),
  }),
  output: diagnosis,
  description: 'Finds the cause of an issue of health_check, and proposes a fix',
  costEstimate: '~1s compute',
  tags: ['read'],
  untrusted: 'allow',
});

const applyFix = capability('apply_fix', {
  input: fix.partial().extend({ fix_parameters: fix.nullish().describe('Or pass its fields as the parameters') }),
  output: z.object({ applied: z.boolean(), reason: z.string() }),
  description: 'Applies the `fix_parameters` of a diagnosis, if the same release is still unhealthy',
  costEstimate: '~1s compute',
  tags: ['serve'],
});

/** For the agent that holds the sites. */
export const repairActions: readonly Offer[] = [
  diagnose.handle(async ({ issue, environment: given }, context) => {
    const about = typeof issue === 'string' ? { description: issue } : issue;
    const environment = about.environment ?? given ?? environmentIn(about.description ?? '', context);
    const noFix = (why: string) => ({ environment, diagnosis: why, confidence: 0, fix_parameters: null, findings: [] });
    if (environment === null)
      return noFix('The issue does not name exactly one deployed environment. Set `environment`.');
    const state = await brokenState(environment, about.release, context);
    if (typeof state === 'string') return noFix(state);

    const found = await allDiagnoses(state);
    const findings = found.map(({ source, cause }) => ({ source, cause }));
    const [best] = found.filter(({ repair }) => repair !== null).sort((a, b) => b.confidence - a.confidence);
    if (best?.repair == null) return { ...noFix('No repair is known for this issue.'), findings };
    if (wouldStop(state, best.repair)) return { ...noFix(`${best.cause} ${NO_EARLIER_RELEASE}`), findings };
    const fix_parameters = { environment, release: state.releases.at(-1)!.id, repair: best.repair };
    return { environment, diagnosis: best.cause, confidence: best.confidence, fix_parameters, findings };
  }),
  applyFix.handle(async (input, context) => {
    const { environment, release, repair } = validate(fix, input.fix_parameters ?? input, "The input of 'apply_fix'");
    const state = await brokenState(environment, release, context);
    if (typeof state === 'string') return { applied: false, reason: state };
    if (wouldStop(state, repair)) return { applied: false, reason: NO_EARLIER_RELEASE };
    const { done, commit } = await repairSite({ site: environment, release, repair }, context);
    return { applied: done, reason: done ? `After ${repair}, commit ${commit} is served.` : REPLACED };
  }),
];

/** For the other agents. */
export const forwardedRepairActions: readonly Offer[] = [
  diagnose.handle((input, context) => forward(diagnose.name, input, context)),
  applyFix.handle((input, context) => forward(applyFix.name, input, context)),
];

/** The target is a capability that only the infrastructure agent offers, since that agent can run under any id. */
const forward = <T>(action: string, input: unknown, { client, signal }: Context): Promise<T> =>
  client.request<T>(healthCheck.name, action, input, { signal, timeoutMs: FORWARD_TIMEOUT_MS });

const REPLACED = 'Another release is served now. Call health_check again.';
const NO_EARLIER_RELEASE = 'There is no earlier release to roll back to. Deploy a corrected version.';

/** Rolling back the only release would take down the whole site. */
const wouldStop = ({ releases }: SiteState, repair: string): boolean =>
  repair === 'roll_back' && lastConfirmed(releases.slice(0, -1)) === undefined;

/** The state of an environment whose `release` needs a repair, or the reason why none is needed. */
async function brokenState(
  environment: string,
  release: string | null | undefined,
  context: Context,
): Promise<SiteState | string> {
  const state = await stateOf(environment, context);
  if (state === undefined) return notDeployed(environment);
  if (release != null && release !== state.releases.at(-1)!.id) return REPLACED;
  return state.isHealthy ? `${quoted(environment)} is healthy.` : state;
}

/** The one deployed environment whose name is a word of the text. */
function environmentIn(text: string, context: Context): string | null {
  const words = new Set(text.toLowerCase().match(/[\w-]+(?:[./][\w-]+)*/g));
  const named = siteNames(context).filter((name) => words.has(name.toLowerCase()));
  return named.length === 1 ? named[0]! : null;
}
