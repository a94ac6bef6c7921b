// `doctor` as a preflight check: what it says about unseen areas, policies and limits.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { brokerSettingsFindings } from '../../../src/interfaces/cli/commands/doctor/broker-findings.js';
import { brokerFindings } from '../../../src/interfaces/cli/commands/doctor/findings.js';
import { limitFindings, negotiatedFindings } from '../../../src/interfaces/cli/commands/doctor/limit-findings.js';
import { needsOf } from '../../../src/interfaces/cli/commands/doctor/needs.js';
import {
  type Area,
  exitCodeOf,
  notChecked,
  Report,
  reportText,
} from '../../../src/interfaces/cli/commands/doctor/report.js';

const config = { MUSTER_PREFIX: 'm', MUSTER_RETENTION_MS: 86_400_000 };
const fleetOf = (capabilities: number, agents: number) => {
  const names = Array.from({ length: capabilities }, (_, i) => `c${i}`);
  const members = Array.from({ length: agents }, (_, i) => ({ id: `a${i}`, capabilities: names }));
  return needsOf(config, { agents: members, capabilities: names, managers: 1 });
};
const needs = fleetOf(1, 1);

it('says "No problems found" only if it has seen everything, and names the rest', async () => {
  const areas = new Report().result().unchecked.map(({ check }) => check as Area);
  const some = fc.subarray(areas, { maxLength: 2 });
  await fc.assert(
    fc.property(some, some, (skipped, partial) => {
      const report = new Report();
      for (const area of areas.filter((one) => !skipped.includes(one)))
        report.record(area, ...(partial.includes(area) ? [notChecked(area, 'hidden', 'show it')] : []));
      const result = report.result();
      const unseen = new Set([...skipped, ...partial]);
      const summary = reportText(result).at(-1)!;
      expect(new Set(result.unchecked.map(({ check }) => check))).toEqual(unseen);
      expect(summary.includes('No problems')).toBe(unseen.size === 0);
      for (const area of unseen) expect(summary).toContain(area);
      expect(exitCodeOf(result)).toBe(0);
    }),
    { seed: 1, examples: [[[], []]] },
  );
});

it('counts one priority class for a capability with queues on demand', () => {
  const lazy = needsOf(config, { agents: [], capabilities: ['c0'], lazy: ['c0'], managers: 1 });
  expect([needs.queues - lazy.queues, needs.exchanges - lazy.exchanges]).toEqual([3, 6]);
});

describe('policies, before any queue exists', () => {
  const empty = {
    prefix: 'm',
    vhost: '/',
    version: '4.3.5',
    nodes: [],
    queues: [],
    planned: needs.planned,
    exchanges: [],
    policies: [],
    users: [],
    rights: [],
    topics: [],
    flags: [],
  };
  const policy = (definition: Record<string, unknown>, more = {}) => ({
    name: 'house',
    pattern: '.*',
    priority: 0,
    definition,
    ...more,
  });
  const warnings = (more: object): string[] =>
    brokerSettingsFindings({ ...empty, ...more }).flatMap(({ level, cause }) => (level === 'warning' ? [cause] : []));

  it.each([
    ['max-length', 5],
    ['max-length-bytes', 1000],
    ['message-ttl', 60_000],
    ['expires', 2_419_200_000],
    ['overflow', 'drop-head'],
    ['overflow', 'reject-publish'],
    ['dead-letter-routing-key', 'dead'],
  ])('warns about %s %s', (key, value) => {
    const given = [policy({ [key]: value })];
    const sets = `policy 'house', which sets ${key} to ${value}`;
    expect(warnings({ policies: given })).toEqual([expect.stringContaining(`under the ${sets}`)]);
    expect(warnings({ operatorPolicies: given })).toEqual([expect.stringContaining(`under the operator ${sets}`)]);
  });

  it.each([
    ['matches other queues', [policy({ expires: 1 }, { pattern: '^shop' })]],
    ['applies to other types', [policy({ expires: 1 }, { 'apply-to': 'classic_queues' })]],
    ['is outranked', [policy({ expires: 1 }), policy({ 'queue-leader-locator': 'balanced' }, { priority: 1 })]],
    ['agrees with the queues', [policy({ overflow: 'reject-publish' }, { pattern: '^m[.]task' })]],
    ['is looser than the queues', [policy({ 'max-length': 1e9 }, { pattern: '^m[.]ingest' })]],
  ])('accepts a policy that %s', (_, policies) => {
    expect(warnings({ policies })).toEqual([]);
  });

  it('does not approve a pattern that it cannot evaluate', () => {
    const policies = [policy({ expires: 1 }, { pattern: '(?i)^M++' })];
    expect(brokerSettingsFindings({ ...empty, policies })).toMatchObject([{ check: 'policy', unchecked: true }]);
  });
});

it('warns about a limit that the fleet certainly exceeds, and notes one that it may exceed', () => {
  const levelOf = (ofVhost: Record<string, number>, value: Record<string, number> = {}) =>
    limitFindings({ vhost: '/', ofVhost, ofUsers: [{ user: 'u', value }], queues: [] }, fleetOf(20, 10))[0]?.level;
  expect([100, 10_000, -1].map((limit) => levelOf({ 'max-queues': limit }))).toEqual(['warning', 'ok', undefined]);
  expect([2, 10, 22].map((limit) => levelOf({ 'max-connections': limit }))).toEqual(['warning', 'note', 'ok']);
  expect([5, 200, 5000].map((limit) => levelOf({}, { 'max-channels': limit }))).toEqual(['warning', 'note', 'ok']);
});

it('lists the limits that RabbitMQ does not report', () => {
  expect(negotiatedFindings('4.3.5', 128, needs)).toContainEqual(expect.objectContaining({ unchecked: true }));
});

it('warns about RabbitMQ 4.2.6 and 4.3.0', () => {
  const isWarned = (version: string) => brokerFindings({ where: '', version }).some(({ level }) => level === 'warning');
  expect(['4.2.5', '4.2.6', '4.2.7', '4.3.0', '4.3.1'].map(isWarned)).toEqual([false, true, false, true, false]);
});

it('names LavinMQ as unsupported, instead of taking it for an old RabbitMQ', () => {
  expect(brokerFindings({ where: 'amqp://mq', product: 'LavinMQ', version: '2.4.0' })).toMatchObject([
    { level: 'warning', cause: 'LavinMQ 2.4.0 at amqp://mq is unsupported' },
  ]);
});

it('has the counts of the manual', () => {
  const manual = readFileSync(join(__dirname, '../../../docs/operations/deployment.md'), 'utf8');
  const [one, more] = [needs, fleetOf(2, 1)];
  const [queues, exchanges] = [more.planned.length - one.planned.length, more.exchanges - one.exchanges];
  expect(manual).toContain(`| Quorum queues | ${one.planned.length - queues - 1} | ${queues} | 1 | |`);
  expect(manual).toContain(`| Exchanges | ${one.exchanges - exchanges} | ${exchanges} | | |`);
});
