// `npm run chaos -- --seed N --minutes M [--seeds K] [--kinds a,b] [--json FILE]`: runs chaos tests on private servers,
// and exits with 1 on any loss or violation.
// `npm run chaos -- --report --json FILE [--recovery FILE]`: writes docs/internals/reliability-report.md from the
// results.
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { findServices } from '../../src/interfaces/local/find-servers.js';
import { FAULT_KINDS, type FaultKind } from './plan.js';
import { keptRecovery, type RecoveryResult, readLines, recoveryOf, reportOf } from './report.js';
import { type ChaosReport, chaos } from './run.js';

// As in the tests.

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
    minutes: { type: 'string', default: '1' },
    every: { type: 'string', default: '100' },
    kinds: { type: 'string' },
    json: { type: 'string' },
    report: { type: 'boolean', default: false },
    recovery: { type: 'string' },
  },
});

async function main(): Promise<void> {
  if (values.report) return writeReport();
  const kinds = values.kinds?.split(',') as FaultKind[] | undefined;
  const unknown = kinds?.filter((kind) => !FAULT_KINDS.includes(kind)) ?? [];
  const numbers = [values.seed, values.seeds, values.minutes, values.every].map(Number);
  if (unknown.length > 0 || numbers.some((n) => !(n > 0))) {
    process.stderr.write(
      `Usage: npm run chaos -- [--seed N] [--seeds K] [--minutes M] [--every MS] [--kinds ${FAULT_KINDS.join(',')}] [--json FILE]\n`,
    );
    process.exit(2);
  }
  const [seed, seeds, minutes, everyMs] = numbers as [number, number, number, number];
  for (let n = 0; n < seeds; n++) {
    const report = await chaos({
      seed: seed + n,
      ms: minutes * 60_000,
      everyMs,
      ...(kinds === undefined ? {} : { kinds }),
      log: (line) => process.stderr.write(`${line}\n`),
    });
    if (values.json !== undefined) appendFileSync(values.json, `${JSON.stringify(report)}\n`);
    process.stdout.write(`${summaryOf(report)}\n`);
    if (report.violations.length > 0) process.exitCode = 1;
  }
}

/** The versions installed on this machine, which the runs must have used. */
async function writeReport(): Promise<void> {
  const runs = values.json === undefined ? [] : readLines<ChaosReport>(values.json);
  const found = await findServices({ services: ['rabbitmq', 'redis'], log: () => {}, install: false });
  const version = (service: 'rabbitmq' | 'redis'): string => {
    const one = found[service];
    return one?.kind === 'binary' ? (one.version ?? 'unknown') : (one?.image ?? 'unknown');
  };
  const root = join(__dirname, '../..');
  const { version: muster } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string };
  const versions = { node: process.versions.node, rabbitmq: version('rabbitmq'), redis: version('redis'), muster };
  const page = join(root, 'docs/internals/reliability-report.md');
  const day = new Date().toISOString().slice(0, 10);
  // Without new results, the earlier ones stay.
  const recovery =
    values.recovery === undefined
      ? keptRecovery(readFileSync(page, 'utf8'))
      : recoveryOf(readLines<RecoveryResult>(values.recovery), day);
  writeFileSync(page, reportOf(runs, recovery, versions, day));
  process.stdout.write(`${page}\n`);
}

function summaryOf({ seed, verdict, faults, violations }: ChaosReport): string {
  const {
    attempted,
    accepted,
    completed,
    dead,
    cancelled,
    lost,
    forgotten,
    again,
    duplicates,
    stale,
    redriven,
    executionsPerTask,
    locks,
  } = verdict;
  const effective = faults.filter((fault) => fault.effective).length;
  return [
    `seed ${seed}: ${effective} faults took effect; tasks: ${attempted} attempted, ${accepted} accepted, ${completed} completed, ${dead} dead, ` +
      `${cancelled} cancelled, ${lost} lost (${forgotten} in a rewind), ${again} done again; ${duplicates} copies dropped, ${stale} stale refused, ${redriven} letters redriven, ` +
      `${executionsPerTask.toFixed(3)} executions per task; ${locks.held} held locks, ${locks.refused} late writes refused, ` +
      `locks of killed agents free after ${locks.freedMs.join(', ') || '-'} ms; ${violations.length} violations`,
    ...violations.slice(0, 20).map(({ rule, task, text }) => `  ${rule} ${task}: ${text}`),
  ].join('\n');
}

void main();
