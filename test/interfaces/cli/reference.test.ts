// docs/reference/cli.md matches the commands' help and exit codes. Needs no servers.
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { MusterError } from '../../../src/base/errors/muster-error.js';
import { createProgram } from '../../../src/interfaces/cli/main.js';
import { EXITS, exitOf } from '../../../src/interfaces/cli/program/exits.js';
import { generated } from '../../support/generated.js';
import { commandReference, exitReference } from './command-reference.js';

const page = path.resolve(__dirname, '../../../docs/reference/cli.md');

describe.each([
  ['commands', () => `\n${commandReference(createProgram())}`],
  ['exits', () => `\n${exitReference()}\n`],
])('the section of docs/reference/cli.md on %s', (name, make) => {
  it("matches the program's help", () => generated('docs/reference/cli.md', name, make()));
});

it('mentions no nonexistent command or option', () => {
  const reference = commandReference(createProgram());
  const prose = readFileSync(page, 'utf8').replace(reference, '');
  const commands = [...prose.matchAll(/\bmuster ((?:task|agent|queue) [a-z]+|[a-z]+)/g)].map((match) => match[1]!);
  expect(commands.length).toBeGreaterThan(4);
  for (const command of commands.filter((word) => word !== 'in')) expect(reference).toContain(`muster ${command}`);
  const known = new Set(reference.match(/--[a-z-]+/g));
  for (const option of prose.match(/--[a-z][a-z-]+/g)!.filter((one) => !['--json', '--help'].includes(one)))
    expect([...known]).toContain(option);
});

it('lists each exit code once', () => {
  const codes = Object.values(EXITS).map(({ code }) => code);
  expect(codes).toEqual([...new Set(codes)]);
});

it('uses the status of a command-specific error', () => {
  const one = (status: number) => exitOf(new MusterError('ODD', { status, retryable: false }, 'odd'));
  expect([409, 404, 422, 500, 507].map(one)).toEqual([5, 3, 2, 1, 1]);
});
