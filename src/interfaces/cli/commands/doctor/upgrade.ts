// Lists the steps that lead from an installation of an earlier version to this one, as far as its stored data and its
// running processes show them. CHANGELOG.md has the reasons, and the steps that concern an application's code.

import type { Stores } from '../../../../app/stores.js';
import { ingestQueue, oldIngestQueues } from '../../../../base/bus/names.js';
import type { Bus } from '../../../../base/bus/port.js';
import { isApiServer, isManager } from '../../../../base/instances.js';
import type { Config } from '../../../../base/process/config.js';
import { rosterLoginOf } from '../../../../base/process/roster-login.js';
import { VERSION } from '../../../../base/process/version.js';
import { count, list } from '../../../../base/wording.js';
import { DELIVERY_FORMAT } from '../../../../core/formats/store.js';
import { versionsOf } from '../../../../core/formats/versions.js';
import { WORKFLOW_TAG } from '../../../../core/queue/task/rules/of-workflow.js';
import type { AgentRecord } from '../../../../core/registry/contract.js';
import type { Finding } from './findings.js';
import { notChecked, USE_OPERATOR } from './report.js';

type Step = Required<Pick<Finding, 'cause' | 'effect' | 'next'>>;

const MAX_NAMES = 20;

export async function upgradeFindings(config: Config, stores: Stores, bus: Bus | undefined): Promise<Finding[]> {
  const [readers, agents] = await Promise.all([stores.formats.readers(), stores.agents.all()]);
  if (readers === undefined) return [notChecked('versions', 'this login may not list the processes', USE_OPERATOR)];
  const running = versionsOf(readers, agents).map(({ version, names, processes }) => {
    const more = processes > names.length ? `, and ${processes - names.length} more` : '';
    return `${version}: ${names.join(', ')}${more}`;
  });
  const versions: Finding = { check: 'versions', level: 'ok', cause: [`this is ${VERSION}`, ...running].join('; ') };

  const earlier = readers.filter(({ formats }) => !formats.includes(DELIVERY_FORMAT)).map(({ name }) => name);
  const ofAgents = new Set(agents.filter(({ kind }) => kind === 'full').map(({ instance }) => instance));
  const workers = earlier.filter((name) => ofAgents.has(name) || isApiServer(name));
  const managers = earlier.filter(isManager);
  const clients = earlier.filter((name) => !workers.includes(name) && !managers.includes(name));
  const { MUSTER_PREFIX: prefix, MUSTER_RETENTION_MS: retentionMs } = config;
  const exists = async (queue: string) => (await bus?.inspect(queue)) !== undefined;
  const hasOldQueue = (await Promise.all(oldIngestQueues(prefix, retentionMs).map(exists))).includes(true);
  // The first manager of this version replaces that queue.
  const hasOldManager = managers.length > 0 || (hasOldQueue && !readers.some(({ name }) => isManager(name)));
  const isUpgrading = workers.length > 0 || hasOldManager;
  const needsQueues = isUpgrading && bus !== undefined && !(await exists(ingestQueue(prefix)));
  const hasRoster = rosterLoginOf(config) !== undefined || config.MUSTER_IDENTITY === 'required';

  const steps = [
    workers.length > 0 && stopStep(workers, 'agents or API servers'),
    managers.length > 0 && stopStep(managers, 'managers'),
    isUpgrading && hasRoster && loginsStep(config),
    needsQueues && queuesStep(prefix, hasRoster),
    isUpgrading && START_STEP,
    ...(isUpgrading ? await pinnedSteps(stores, agents) : []),
    clients.length > 0 && clientsStep(clients),
  ].filter((step) => step !== false);
  const numbered = steps.map(
    (step, i): Finding => ({ check: `upgrade step ${i + 1} of ${steps.length}`, level: 'warning', ...step }),
  );
  return [versions, ...(isUpgrading ? [CODE_NOTE] : []), ...numbered];
}

const CODE_NOTE: Finding = {
  check: 'upgrade',
  level: 'note',
  cause: 'this installation is of an earlier version, and only its servers and processes can be checked',
  next: "first resolve any warning about the servers, and compare your code with 'Upgrading' in CHANGELOG.md",
};

const stopStep = (names: readonly string[], kinds: string): Step => ({
  cause: `${kinds} of an earlier version are running`,
  effect: 'processes of this version refuse to start beside them. Publishers can continue throughout',
  next: `stop ${list(names, MAX_NAMES)}`,
});

const loginsStep = ({ MUSTER_POSTGRES_URL: postgres }: Config): Step => ({
  cause: 'the installation has restricted logins',
  effect: 'they lack the rights to the new queues and keys, until the command of this version has run once',
  next: `muster access apply --agents FILE --secrets FILE --redis${postgres === undefined ? '' : ' --postgres'}`,
});

const queuesStep = (prefix: string, hasRoster: boolean): Step => ({
  cause: `the queue '${ingestQueue(prefix)}' does not exist yet`,
  effect: 'a process that may not declare queues cannot start',
  next: `muster topology apply${hasRoster ? ' --agents FILE' : ''}`,
});

const START_STEP: Step = {
  cause: 'the earlier processes need successors',
  effect: 'accepted work waits until those run',
  next: 'start the managers of this version, then its API servers, and then its agents',
};

const clientsStep = (names: readonly string[]): Step => ({
  cause: 'clients of an earlier version are connected',
  effect: 'they can submit work, but their other calls may fail or misread it',
  next: `replace ${list(names, MAX_NAMES)}`,
});

/** Earlier versions pinned a waiting plain handler to its release, as this one pins only workflows. */
async function pinnedSteps({ releases }: Stores, agents: readonly AgentRecord[]): Promise<Step[]> {
  const offered = agents.flatMap(({ capabilities }) => capabilities);
  const plain = new Set(offered.filter(({ tags }) => !tags.includes(WORKFLOW_TAG)).map(({ name }) => name));
  const steps: Step[] = [];
  for (const release of new Set((await releases.all()).map(({ name }) => name))) {
    const { capabilities, next } = await releases.pinned(release);
    const handlers = capabilities.filter((name) => plain.has(name)).length;
    if (handlers === 0) continue;
    steps.push({
      cause: `${next === undefined ? '' : 'at least '}${count(handlers, 'waiting handler')} pinned to the release '${release}'`,
      effect: 'they wait until an agent of that release runs',
      next: `muster release move ${release} --force`,
    });
  }
  return steps;
}
