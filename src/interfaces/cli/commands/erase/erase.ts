// `muster erase`: shows what would be erased, asks, and erases it.
import { InvalidInput } from '../../../../base/errors/errors.js';
import { validate } from '../../../../base/validation/validate.js';
import { digits } from '../../../../base/wording.js';
import { readLabels } from '../../../../core/queue/task/labels.js';
import { eraseRequest, type WorkErasure } from '../../../../modules/storage/erasure/contract.js';
import { eraseWork } from '../../../../modules/storage/erasure/erase.js';
import { ask } from '../../input/ask.js';
import { type Output, pairs } from '../../output/output.js';
import type { Args, Options } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { foundIn, problemLines } from '../tenant/data.js';

export async function erase(output: Output, [id]: Args, options: Options): Promise<number> {
  const typed = (options.label ?? []) as string[];
  const bare = typed.find((label) => !label.includes('='));
  if (bare !== undefined) throw InvalidInput('--label', `'${bare}' needs a value, as in customer=acme`);
  const selection = validate(
    eraseRequest,
    { id, labels: typed.length === 0 ? undefined : readLabels(typed) },
    'The erasure',
  );
  const mustAsk = options.dryRun !== true && options.yes !== true;
  if (mustAsk && process.stdin.isTTY !== true)
    throw InvalidInput('The erasure', 'it cannot be undone; confirm it with --yes, or preview it with --dry-run');
  return withClient(async (client) => {
    const { actor } = cliCaller(client);
    const onProgress = ({ counts }: WorkErasure) => output.progress(`erase: ${digits(counts.tasks)} tasks so far`);
    const run = (dryRun: boolean) => eraseWork(client.instance, selection, { dryRun, actor, onProgress });
    if (mustAsk) {
      for (const line of erasureText(await run(true))) output.note(line);
      if ((await ask("This cannot be undone. Type 'erase': ")) !== 'erase')
        throw InvalidInput('The confirmation', "it is not 'erase', so nothing was erased");
    }
    const erasure = await run(options.dryRun === true);
    output.result(erasure, () => erasureText(erasure));
    return (erasure.status === 'completed' ? EXITS.ok : EXITS.failed).code;
  });
}

function erasureText({ dry_run, roots, counts: { shared_blobs: shared, ...counts }, problems }: WorkErasure): string[] {
  const found = foundIn(counts);
  const more = counts.trees > roots.length ? `, and ${digits(counts.trees - roots.length)} more` : '';
  return [
    found.length === 0 ? 'Found nothing to erase.' : `${dry_run ? 'Would erase' : 'Erased'}:`,
    ...pairs(found),
    ...(roots.length === 0 ? [] : [`Trees: ${roots.join(', ')}${more}`]),
    ...(shared === 0 ? [] : [`Artifacts that stay while other work refers to them: ${digits(shared)}`]),
    ...problemLines(problems),
  ];
}
