// docs/openapi.json passes an OpenAPI linter without findings, and the linter does detect faults.
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const root = resolve(__dirname, '../../..');
const committed = readFileSync(join(root, 'docs/openapi.json'), 'utf8');
const folder = mkdtempSync(join(tmpdir(), 'muster-lint-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** The violated rules. */
function lint(document: string): Promise<string[]> {
  const file = join(folder, 'openapi.json');
  writeFileSync(file, document);
  const cli = join(root, 'node_modules/@redocly/cli/bin/cli.js');
  const args = [cli, 'lint', file, '--config', join(root, 'redocly.yaml'), '--format=json'];
  const env = { ...process.env, REDOCLY_TELEMETRY: 'off', REDOCLY_SUPPRESS_UPDATE_NOTICE: 'true' };
  return new Promise((done, failed) => {
    execFile(process.execPath, args, { env, maxBuffer: 64 * 1024 * 1024 }, (error, out, err) => {
      const begin = out.indexOf('{');
      if (begin < 0) return failed(error ?? new Error(err));
      const { problems } = JSON.parse(out.slice(begin)) as { problems: { ruleId: string }[] };
      done([...new Set(problems.map(({ ruleId }) => ruleId))].sort());
    });
  });
}

it('reports nothing for the document', async () => {
  expect(await lint(committed)).toEqual([]);
}, 180_000);

it('detects a dangling reference, a duplicate operation id, and a parameter that is not in the path', async () => {
  const mistakes = [
    ['#/components/schemas/Task"', '#/components/schemas/Tusk"', 'no-unresolved-refs'],
    ['"operationId": "showRun"', '"operationId": "showTask"', 'operation-operationId-unique'],
    ['/api/v1/runs/{run_id}/cancel', '/api/v1/runs/{run}/cancel', 'path-parameters-defined'],
  ] as const;
  const document = mistakes.reduce((text, [good, bad]) => text.replace(good, bad), committed);
  expect(await lint(document)).toEqual(expect.arrayContaining(mistakes.map(([, , rule]) => rule)));
}, 180_000);
