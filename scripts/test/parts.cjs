// The parts of `npm run test:full`. Every test file of a Jest project is in exactly one of them, apart from the smoke
// tests, which `system` repeats.
const { TIERS } = require('../../test/tiers/index.cjs');

/** `folders` are below test/. Of the parts of the last tier, the one without them has the remaining folders. */
const PARTS = {
  fast: {
    description: 'What `npm test` runs',
    projects: TIERS.fast,
  },
  integration: {
    description: 'What .ci/run adds to that',
    projects: TIERS.ci,
  },
  system: {
    description: "The smoke tests on the system's RabbitMQ and Redis, such as Debian's",
    projects: ['smoke'],
    variables: { MUSTER_TEST_SERVERS: 'system' },
  },
  features: {
    description: 'Further scenarios of the core and the modules',
    projects: TIERS.full,
    folders: ['app', 'base', 'core', 'modules'],
  },
  adapters: {
    description: 'Python, the AI SDK, chat, LangGraph, coding agents and the samples',
    projects: TIERS.full,
    folders: ['integrations', 'promises', 'python', 'samples'],
  },
  interfaces: {
    description: 'The CLI, the API, the dashboard, logins and all other folders',
    projects: TIERS.full,
  },
  clusters: {
    description: 'Redis clusters, failover, backups, upgrades and further faults of servers',
    projects: TIERS.full,
    folders: ['faults', 'upgrade'],
  },
  chaos: {
    description: 'Chaos runs, a RabbitMQ cluster, and further simulations',
    projects: TIERS.full,
    folders: ['chaos', 'sim'],
  },
  packaging: {
    description: 'The package, the site, templates, AMQP clients and deployment files',
    projects: TIERS.full,
    folders: ['deploy', 'e2e', 'protocol'],
  },
  containers: {
    description: 'The images, run as Compose and the Helm chart describe them',
    projects: TIERS.full,
    folders: ['containers'],
  },
};

/** The arguments of Jest that select the files of a part. */
function selectPart(part) {
  const taken = Object.values(PARTS)
    .filter(({ projects }) => projects === part.projects)
    .flatMap(({ folders = [] }) => folders);
  if (taken.length === 0) return selectProjects(part.projects);
  const folders = part.folders ? `@(${part.folders.join('|')})` : `!(${taken.join('|')})`;
  return [...selectProjects(part.projects), `--testMatch=<rootDir>/test/${folders}/**/*.full.test.ts`];
}

const selectProjects = (projects) => projects.map((project) => `--selectProjects=${project}`);

const listParts = () =>
  Object.entries(PARTS)
    .map(([name, { description }]) => `  ${name.padEnd(12)}${description}`)
    .join('\n');

module.exports = { PARTS, listParts, selectPart, selectProjects };
