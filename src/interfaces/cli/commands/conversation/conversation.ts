// `muster conversation list|show|delete`.

import { InvalidInput } from '../../../../base/errors/errors.js';
import { deleteConversation, listConversations, showConversation } from '../../../operations/conversations.js';
import { checked } from '../../../operations/operation.js';
import { requireYes } from '../../input/ask.js';
import { type Output, table } from '../../output/output.js';
import type { Args, Options } from '../../program/command.js';
import { performs } from '../../program/performs.js';
import { invoke } from '../../runtime/caller.js';
import { transcriptLines } from './transcript.js';

export const conversationList = performs(listConversations, ({ output, answer: page }) => {
  output.redactedResult(page, ({ items }) =>
    items.length === 0
      ? 'No conversations.'
      : table(
          ['conversation', 'chat', 'tenant', 'owner', 'turns', 'updated', 'title'],
          items.map(({ id, chat, tenant = '-', owner, turns, updated_at, title }) => [
            id,
            chat,
            tenant,
            owner,
            String(turns),
            updated_at,
            title.replace(/\s+/g, ' '),
          ]),
        ),
  );
  if (page.next !== undefined && !output.json) output.note(`There are more: --cursor ${page.next}`);
});

export const conversationShow = performs(showConversation, ({ output, answer: transcript }) => {
  output.redactedResult(transcript, transcriptLines);
  const first = transcript.items[0]?.number ?? 1;
  if (first > 1 && !output.json) output.note(`There are earlier turns: --before ${first}`);
});

export async function conversationDelete(output: Output, [id]: Args, options: Options): Promise<void> {
  const given = checked(deleteConversation, { id }, 'The conversation');
  if (options.yes !== true) await confirm(given.id);
  await invoke(deleteConversation, given);
  output.result({ id, deleted: true }, () => `${id} deleted`);
}

async function confirm(id: string): Promise<void> {
  if (process.stdin.isTTY !== true) throw InvalidInput('The deletion', 'it cannot be undone; confirm it with --yes');
  await requireYes(`This stops conversation '${id}' and permanently deletes it. Continue?`, 'deleted');
}
