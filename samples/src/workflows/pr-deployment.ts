// The pr-deployment workflow: reviews and tests a change, waits for approval, deploys it and checks the site. An
// unhealthy release is rolled back.

import { createHash } from 'node:crypto';
import { capability, errorRecord, type Flow, workflow } from 'muster';
import { adapterOf } from 'muster/adapter';
import { type Explanation, openRepository, quoted, type ReferenceCode, ReferenceFailure } from 'muster/repositories';
import { z } from 'zod';
import {
  checkSiteContract,
  codeReviewContract,
  deploySiteContract,
  repairSiteContract,
  runTestsContract,
} from '../capabilities.js';
import { haveFailed, isUntested, runTestsInput } from '../cicd.js';
import { outputDirectoryField, refField, repoField } from '../context.js';
import { assertDeployable, type DeploySiteOutput, deploySiteInput } from '../infrastructure.js';
import { commandChanges } from '../project/changes.js';
import { type CommandTexts, deploymentOf, textsOf } from '../project/deployment.js';
import { buildDigest, projectOf } from '../project/project.js';
import { SiteStore } from '../site-store.js';
import { assertOwnTarget, siteOfRemote } from '../site-targets.js';
import { fileList } from '../source-files.js';
import { type Change, changeOf, remoteFields } from './change.js';
import { feedbackOf } from './feedback.js';
import {
  type Difference,
  differenceFrom,
  type LiveCommit,
  lackedBranches,
  lackedChanges,
  liveCommit,
} from './live-change.js';

export const prDeploymentInput = z.strictObject({
  repo: repoField.optional().describe('Absolute path of a local git repository; default: the demo repository'),
  ...remoteFields,
  head: refField.optional().describe('The commit to deploy; default: HEAD, or `plums` in the demo repository'),
  fetch: z.boolean().optional().describe("Fetch `head`, a full commit id, from the repository's remote `origin` first"),
  base: refField
    .optional()
    .describe(
      'The commit to compare with; default: the merge base with the main branch. A branch also supplies the commands',
    ),
  site: z
    .string()
    .min(1)
    .max(100)
    .optional()
    .describe('The site whose release this replaces; default: the repository path'),
  title: z.string().max(2000).optional().describe('What the change is for; shown in the approval question'),
  expires_minutes: z
    .number()
    .positive()
    .max(43_200)
    .default(1440)
    .describe('How long to wait for approval before giving up'),
  tests: runTestsInput.shape.command.describe("The command to run instead of the project's tests"),
  install: z.boolean().optional().describe('Whether to install missing packages; default: true'),
  directory: deploySiteInput.shape.directory,
  environment: deploySiteInput.shape.environment,
  checkBuild: z
    .boolean()
    .optional()
    .describe('Whether to build and check the site with the tests too, before the approval'),
  checkLive: z
    .boolean()
    .optional()
    .describe(
      'Whether only a person may approve if live changes are taken back, the live commit is in doubt, or the review does not cover all that changes; default: yes. With true, also if no live commit is known',
    ),
  expectedCommit: deploySiteInput.shape.expectedCommit.describe(
    'Deploy only if this commit is live, or with null, none',
  ),
  requireSite: z
    .boolean()
    .optional()
    .describe('Default: true. With false, a library is deployed as its API documentation, unless a site is live'),
  outputDirectory: outputDirectoryField,
});

export const prDeploymentOutput = z.object({
  status: z.enum(['deployed', 'review_refused', 'tests_failed', 'not_approved']),
  reason: z.string().describe('A human-readable explanation of the status'),
  repo: z.string(),
  commit: z.string(),
  risk: z.number().describe('The risk score of the review, from 0 (harmless) to 1. 1 if a check did not run'),
  unchecked: z
    .array(z.string())
    .default([])
    .describe('The checks that did not run, and the commands that the change alters'),
  site: z.string().nullable().describe('The name of the site, for self-healing; null if nothing was deployed'),
  url: z.string().nullable().describe('The URL of the site, if it is known'),
  feedback: z
    .string()
    .nullable()
    .default(null)
    .describe('For review_refused and tests_failed: the errors of the review, and the end of the failing output'),
  comment: z.string().nullable().default(null).describe("The approver's comment"),
  supersededBy: z
    .string()
    .nullable()
    .default(null)
    .describe('For not_approved: the commit that went live meanwhile, or may have, if that stopped the deployment'),
});

export const prDeploymentContract = capability('pr-deployment', {
  input: prDeploymentInput,
  output: prDeploymentOutput,
  description:
    'Reviews and tests a change, waits for approval, deploys it, and rolls it back if the site is not healthy',
  costEstimate: '~60s compute',
  tags: ['git', 'serve'],
  untrusted: 'allow',
});

export const prDeployment = workflow(prDeploymentContract, async (input, flow) => {
  const { repo, base, head } = await changeOf(input, 'plums', flow);
  const branch = input.base ?? base;
  const shared = {
    repo,
    head,
    install: input.install ?? true,
    ...(input.outputDirectory && { outputDirectory: input.outputDirectory }),
  };
  const { review, tests } = await flow.all({
    review: [codeReviewContract, { ...shared, base, baseBranch: branch, execute: true }],
    tests: [
      runTestsContract,
      {
        ...shared,
        base: branch,
        ...(input.tests && { command: input.tests }),
        ...(input.checkBuild && {
          build: true,
          site: input.requireSite !== false,
          directory: input.directory,
          environment: input.environment,
        }),
      },
    ],
  });
  const commands: Commands = flow.patched('read the commands')
    ? await flow.step('read the commands', () => readCommands({ repo, base, head }, input, flow))
    : { changes: [], obstacle: null, isExternal: false };
  const name = input.site ?? input.environment ?? repo;
  const change = { repo, base, head };
  const findLive = async (when: 'before' | 'after', earlier?: LiveCommit): Promise<Live | undefined> => {
    if (!input.checkLive && !flow.patched(`live ${when}`)) return undefined;
    const target = { site: input.site ?? commands.site, environment: input.environment, repo };
    const found = await liveCommit(flow, `find the live commit ${when} the approval`, target, earlier);
    const { commit } = found;
    if (commit === null) return { ...found, loss: commands.isExternal && input.checkLive ? UNKNOWN_LIVE : null };
    const compare = () => lackedChanges(change, commit, flow.context.signal);
    return { ...found, loss: await flow.step(`compare with the live commit ${when} the approval`, compare) };
  };
  const isRefused = review.verdict === 'request_changes' || haveFailed(tests);
  const shown = isRefused ? undefined : await findLive('before');
  // The question of a workflow that a version before 0.3 began must stay as it was.
  const hasPlan = shown !== undefined && commands.texts !== undefined;
  const replaced = hasPlan ? shown.commit : null;
  const difference =
    replaced === null
      ? null
      : await flow.step('list the changes', () => differenceFrom(change, replaced, flow.context.signal));
  const warnings = hasPlan ? warningsOf(shown, difference) : [];
  // Reviews recorded by versions before 0.2 have no `unchecked`.
  const unchecked = [
    ...(isUntested(tests) ? [`No tests ran. ${tests.reason}`] : []),
    ...new Set([...(review.unchecked ?? []), ...commands.changes]),
    ...(shown?.loss && input.checkLive !== false ? [shown.loss] : []),
    ...(input.checkLive === false ? [] : warnings),
  ];
  const risk = unchecked.length === 0 ? review.risk : 1;
  await flow.update('note the results', (state) => ({
    ...state,
    risk,
    review: review.summary,
    ...(review.model && { model: review.model }),
    tests: tests.reason,
    unchecked,
  }));
  const ended = (status: z.infer<typeof prDeploymentOutput>['status'], reason: string) => ({
    status,
    reason,
    repo,
    commit: head,
    risk,
    unchecked,
    site: null,
    url: null,
    feedback: status === 'review_refused' || status === 'tests_failed' ? feedbackOf(review, tests) : null,
    comment: null,
    supersededBy: null,
  });
  const isUnexpected = ({ commit }: Live) => input.expectedCommit !== undefined && commit !== input.expectedCommit;
  const superseded = ({ commit, loss }: Live) => {
    const what = commit === null ? 'the live release was removed' : `commit ${commit.slice(0, 12)} went live`;
    const next = loss === null ? 'Build on the live commit' : `${loss} Merge them`;
    return {
      ...ended('not_approved', `Not deployed: ${what} meanwhile. ${next}, and start again.`),
      supersededBy: commit,
    };
  };

  if (review.verdict === 'request_changes') {
    const worst = review.findings[0];
    const first = worst === undefined ? '' : ` First error: ${worst.file}:${worst.line}: ${worst.message}`;
    return ended('review_refused', `Not deployed, since the review found errors. ${review.summary}${first}`);
  }
  if (haveFailed(tests)) return ended('tests_failed', `Not deployed, since the tests did not pass. ${tests.reason}`);
  if (commands.obstacle !== null) throw new ReferenceFailure(commands.obstacle.code, commands.obstacle.explanation);
  if (shown !== undefined && isUnexpected(shown)) return superseded(shown);
  const expiresMs = input.expires_minutes * 60_000;
  const about =
    input.title &&
    `${input.title}\n\n${hasPlan ? '' : `Site: ${name}\n`}Review: ${review.summary}\nTests: ${tests.reason}`;
  const notices = [...(shown?.loss ? [shown.loss] : []), ...warnings].filter((text) => !unchecked.includes(text));
  const results = input.title ? [] : [`Review: ${review.summary}`, `Tests: ${tests.reason}`];
  const plan = hasPlan
    ? `\n\n${[...planOf(input, change, shown, commands, difference), ...results, ...notices].join('\n')}`
    : '';
  const decision = await flow.decision('approval', { expiresMs, ...asked(about, plan, risk, unchecked) });
  const comment = decision.comment ?? null;
  if (!decision.approved) {
    const why = decision.outcome === 'expired' ? `not given within ${input.expires_minutes} min` : 'denied';
    return { ...ended('not_approved', `Not deployed: approval was ${why}.`), comment };
  }

  // The lock covers the rollback too, so that the next deployment never builds on a broken release.
  const outcome = await flow.context.lock(siteLock(name), async () => {
    const live = await findLive('after', shown);
    if (live !== undefined) {
      // The question of a version before 0.3 named no live commit, but at most a loss.
      const isApproved = hasPlan
        ? await isCovered(flow, change, shown, live)
        : live.loss === null || live.loss === shown?.loss;
      if (!isApproved || isUnexpected(live)) return { stopped: superseded(live) };
      const doubt = hasPlan ? newDoubt(shown, live, head) : undefined;
      if (doubt !== undefined) {
        const reason = `Not deployed, since the site changed during the approval. ${mayBeLive(doubt)} Start again.`;
        return { stopped: { ...ended('not_approved', reason), supersededBy: doubt } };
      }
    }
    const deployed = await flow.task(
      'deploy',
      deploySiteContract,
      {
        ...shared,
        base: branch,
        expectedCommit: live && (live.isStored ? live.commit : null),
        expectedCommands: commands.texts,
        expectedBuild: commands.build,
        documentation: true,
        requireSite: input.requireSite ?? true,
        ...(input.site && { name: input.site }),
        ...(input.directory && { directory: input.directory }),
        ...(input.environment && { environment: input.environment }),
      },
      {
        undo: (done, context) =>
          context.subtask('roll back', repairSiteContract, rollBack(done)).catch((error) => unlessStopped(error, done)),
      },
    );
    const { isHealthy, problems } = await flow.task('check the site', checkSiteContract, { site: deployed.site });
    const rolledBack = isHealthy
      ? ''
      : await flow
          .task('roll back', repairSiteContract, rollBack(deployed))
          .then((result) => effectOf(result, deployed), notRolledBack);
    return { ...deployed, problems, rolledBack, stopped: undefined };
  });
  if (outcome.stopped !== undefined) return { ...outcome.stopped, comment };
  const { site, release, url, problems, rolledBack, notes, external } = outcome;
  if (problems.length > 0) throw broken(url || site, release, problems, rolledBack);
  const omissions = external ? '' : notes.map((note) => ` ${note}`).join('');
  const caveat = unchecked.length === 0 ? '' : ' It was approved although not everything was checked.';
  return {
    ...ended('deployed', `Deployed${url && ` at ${url}`}, and healthy.${caveat}${omissions}`),
    site,
    url: url || null,
    comment,
  };
});

/** Undefined in its place: a workflow that a version before 0.3 began has not looked. */
interface Live extends LiveCommit {
  /** A sentence about what the change may lack of that commit. */
  readonly loss: string | null;
}
const UNKNOWN_LIVE = 'Muster does not know which commit is live.';

/** Whether the approval covers a deployment over the commit that is live now. `shown`: what its question named. */
async function isCovered(flow: Flow, change: Change, shown: Live, { commit }: Live): Promise<boolean> {
  if (commit === shown.commit || commit === change.head) return true;
  // At level 0.2, this step could allow a later commit, and the deployment may have begun.
  const step = 'compare the live commits';
  return adapterOf(flow).hasEnded(step) && flow.step(step, () => false);
}

/** A commit that may be live, and of which the approver was not told. Without a live commit, any may be replaced. */
const newDoubt = (shown: Live, { doubtful }: Live, head: string): string | undefined =>
  shown.commit === null ? undefined : doubtful.find((commit) => commit !== head && !shown.doubtful.includes(commit));

const mayBeLive = (commit: string): string =>
  `A deployment or rollback of commit ${commit.slice(0, 12)} failed or was interrupted, so that commit may be live.`;

interface Commands {
  /** How the change alters them. */
  readonly changes: readonly string[];
  /** The error with which the deployment is known to fail. */
  readonly obstacle: { readonly code: ReferenceCode; readonly explanation: Explanation } | null;
  readonly isExternal: boolean;
  /** Absent in the histories of versions before 0.3, whose question must stay as it was. */
  readonly texts?: CommandTexts | null | undefined;
  /** A digest of the build's settings. */
  readonly build?: string | undefined;
  /** The site that another spelling of the repository's URL may have deployed. */
  readonly site?: string | undefined;
  readonly hasOneTarget?: boolean | undefined;
  /** The branches of other requests that the change lacks. */
  readonly branches?: string | undefined;
}

async function readCommands(
  { repo, base, head }: Change,
  input: z.infer<typeof prDeploymentInput>,
  { context }: Flow,
): Promise<Commands> {
  const source = await openRepository(repo, context.signal);
  const project = await projectOf(
    { source, commit: head },
    { baseBranch: input.base, environment: input.environment },
    context,
  );
  const changes = await commandChanges(source, project, base, context.signal);
  try {
    if (input.requireSite !== false) assertDeployable(project, input.directory);
    const deployment = deploymentOf(project);
    const store = new SiteStore(context);
    const wanted = { deployment, environment: input.environment, site: input.site };
    assertOwnTarget(store, wanted);
    return {
      changes,
      obstacle: null,
      isExternal: deployment !== undefined,
      texts: textsOf(deployment),
      build: buildDigest(project),
      site: siteOfRemote(store, repo, wanted),
      hasOneTarget: deployment?.hasOneTarget,
      branches: fileList(await lackedBranches({ repo, base, head }, context.signal)),
    };
  } catch (error) {
    if (!(error instanceof ReferenceFailure)) throw error;
    // Returned, so that a review or tests that failed are reported first.
    return { changes, obstacle: { code: error.code, explanation: error.explanation }, isExternal: false };
  }
}

/** What an approval permits. */
function planOf(
  { environment, site, repo_url, pr_number, head: ref }: z.infer<typeof prDeploymentInput>,
  { repo, head }: Change,
  live: Live,
  { texts, hasOneTarget, branches }: Commands,
  difference: Difference | null,
): string[] {
  const isUnknown = live.commit === null && texts != null;
  const version = ref === undefined || ref === head ? pr_number && `pull request ${pr_number}` : quoted(ref);
  const redeployment = live.isRestorable
    ? 'the earlier release is deployed again, with the command that deployed it'
    : 'none, since no earlier release is stored';
  const lines = [
    `Repository: ${repo_url ?? repo}${version ? `, ${version}` : ''}`,
    `Environment: ${environment === undefined ? 'none' : quoted(environment)}${site === undefined ? '' : `, site ${quoted(site)}`}`,
    `Commit: ${head}${live.commit ? `, which replaces ${live.commit}` : ''}`,
    ...(texts == null
      ? ['Command: none. The infrastructure agent serves the files']
      : [
          `Command: ${texts.deploy}`,
          `Health check: ${texts.health}`,
          `Rollback: ${(live.doubtful.length === 0 && texts.rollback) || redeployment}`,
        ]),
    difference?.files && `Files that differ from the live commit: ${difference.files}`,
    hasOneTarget &&
      environment !== undefined &&
      'The project lists no environments, so this is its only `deploy` command.',
    live.commit !== null && !live.isStored && 'The commit that it replaces is known only from a past task.',
    isUnknown && 'Muster has no record of a release here, so this replaces whatever is live.',
    live.commit === null &&
      branches &&
      `It lacks the branches of other requests, which may be waiting, refused or deployed elsewhere: ${branches}. If one of them is live here, refuse, and merge it into the base branch first.`,
  ];
  return lines.flatMap((line) => line || []);
}

const MAX_DOUBTS = 3;

const warningsOf = ({ doubtful }: Live, difference: Difference | null): string[] =>
  [
    ...doubtful.slice(-MAX_DOUBTS).map(mayBeLive),
    doubtful.length > MAX_DOUBTS && `So may ${doubtful.length - MAX_DOUBTS} earlier commits.`,
    difference?.unreviewed &&
      `It also deploys changes that are not live and that the review did not cover: ${difference.unreviewed}.`,
  ].flatMap((line) => line || []);

/** Omits an unknown risk: autonomy rules cannot grant an approval that declares no risk. */
function asked(title: string | undefined, plan: string, risk: number, unchecked: readonly string[]) {
  const details = `${title ? `\n\nThe change: ${title}` : ''}${plan}`;
  if (unchecked.length > 0)
    return { question: `Deploy although the risk is unknown? ${unchecked.join(' ')}${details}` };
  return details === '' ? { risk } : { risk, question: `Deploy?${details}` };
}

/** A site name can be a path that is too long for a lock name. */
export function siteLock(site: string): string {
  const isLockId = /^[^\p{Cc}\p{Cs}\p{Zl}\p{Zp}]{1,200}$/u.test(site);
  return `site:${isLockId ? site : createHash('sha256').update(site).digest('hex')}`;
}

/** The rollback has no effect if another release is being served. */
const rollBack = ({ site, release }: { readonly site: string; readonly release: string }) =>
  ({ site, release, repair: 'roll_back' }) as const;

type Deployed = Pick<DeploySiteOutput, 'external'>;

/** Rolling back the first release of a site stops the site, which leaves nothing to undo. An external one keeps running. */
function unlessStopped(error: unknown, { external }: Deployed): void {
  if (external || errorRecord(error).cause?.code !== 'NO_SUCH_SITE') throw error;
}

function effectOf(
  { commit, done }: { readonly commit: string | null; readonly done: boolean },
  { external }: Deployed,
): string {
  if (!done) return 'Nothing was rolled back, since another release has replaced it.';
  if (commit !== null) return 'The earlier release is served again.';
  return external
    ? 'The rollback command succeeded; no earlier release is known.'
    : 'There is no earlier release, so the site was stopped.';
}

function notRolledBack(error: unknown): string {
  const { cause } = errorRecord(error);
  if (cause?.code !== 'REPAIR_FAILED') throw error;
  return cause.message;
}

function broken(
  url: string,
  release: string,
  problems: readonly { readonly path: string; readonly what: string }[],
  effect: string,
): ReferenceFailure {
  const [first] = problems;
  return new ReferenceFailure('RELEASE_BROKEN', {
    why: `The new release ${release} at ${url} is not healthy: ${first?.path}: ${first?.what}.`,
    effect,
    next: 'Fix the change and start the workflow again.',
  });
}
