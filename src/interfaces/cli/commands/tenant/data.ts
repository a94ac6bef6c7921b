// `muster tenant export|erase`.
import { closeSync, writeFileSync } from 'node:fs';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { validate } from '../../../../base/validation/validate.js';
import { digits } from '../../../../base/wording.js';
import { tenantName } from '../../../../core/ports/tenants/contract.js';
import type { Erasure, Problem } from '../../../../modules/tenancy/tenants/data/contract.js';
import { startErasure } from '../../../../modules/tenancy/tenants/data/erase.js';
import { exportTenant } from '../../../../modules/tenancy/tenants/data/export.js';
import { ask } from '../../input/ask.js';
import { openForWriting } from '../../output/file.js';
import { type Output, paint, pairs, printableJson, write } from '../../output/output.js';
import { type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';

export const foundIn = (counts: Readonly<Record<string, number | undefined>>) =>
  Object.entries(counts).flatMap(([kind, count = 0]): [string, string][] =>
    count === 0 ? [] : [[kind.replace('_', ' '), digits(count)]],
  );
export const problemLines = (problems: readonly Problem[]): string[] =>
  problems.map(({ what, next }) => `${paint.red('incomplete')}: ${what.replace(/\.$/, '')}. Next: ${next}`);

export async function tenantExport(output: Output, [name]: readonly unknown[], options: Options): Promise<number> {
  const tenant = validate(tenantName, name, 'The tenant');
  const file = text(options, 'output');
  return withClient(async (client) => {
    const to = file === undefined ? undefined : openForWriting(file);
    let lines = 0;
    let waitlisted = 0;
    const { counts, problems } = await exportTenant(client.instance, tenant, {
      actor: cliCaller(client).actor,
      write(line) {
        if ('kind' in line && line.kind === 'waitlisted') waitlisted += 1;
        output.progress(`export: ${digits(++lines)} lines so far`);
        if (to === undefined) write(1, `${printableJson(line)}\n`);
        else writeFileSync(to, `${printableJson(line)}\n`);
      },
    });
    if (to !== undefined) closeSync(to);
    const summary = `${digits(counts.tasks + waitlisted)} tasks of '${tenant}' exported in ${digits(lines)} lines`;
    if (file === undefined) for (const line of [summary, ...problemLines(problems)]) output.note(line);
    else output.result({ tenant, file, lines, problems }, () => [`${summary} to ${file}`, ...problemLines(problems)]);
    return (problems.length === 0 ? EXITS.ok : EXITS.failed).code;
  });
}

export async function tenantErase(output: Output, [name]: readonly unknown[], options: Options): Promise<number> {
  const tenant = validate(tenantName, name, 'The tenant');
  const dryRun = options.dryRun === true;
  if (!dryRun && options.yes !== true) await confirm(tenant);
  return withClient(async (client) => {
    const onProgress = ({ counts }: Erasure): void =>
      output.progress(
        `erase: ${
          foundIn(counts)
            .map(([kind, count]) => `${count} ${kind}`)
            .join(', ') || 'searching'
        }`,
      );
    const { actor } = cliCaller(client);
    const erasure = await (await startErasure(client.instance, tenant, { dryRun, actor, onProgress })).ended;
    output.result(erasure, () => erasureText(erasure));
    return (erasure.status === 'completed' ? EXITS.ok : EXITS.failed).code;
  });
}

async function confirm(tenant: string): Promise<void> {
  if (process.stdin.isTTY !== true)
    throw InvalidInput('The erasure', 'it cannot be undone; confirm it with --yes, or preview it with --dry-run');
  const answer = await ask(`This cancels all work of '${tenant}' and permanently deletes its data. Type its name: `);
  if (answer !== tenant) throw InvalidInput('The confirmation', `it is not '${tenant}', so nothing was erased`);
}

function erasureText({ tenant, dry_run, counts, problems }: Erasure): string[] {
  const found = foundIn(counts);
  if (found.length === 0) return [`Found no data of '${tenant}'.`, ...problemLines(problems)];
  return [`${dry_run ? 'Would erase' : 'Erased'} of '${tenant}':`, ...pairs(found), ...problemLines(problems)];
}
