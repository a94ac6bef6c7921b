// Defines the commands `muster conversation ...`. A command without a description inherits its operation's summary.
import type { Command } from '../../program/command.js';

export function registerConversations(program: Command): void {
  const conversation = program.command('conversation').description('read and delete the conversations of chats');
  const module = () => import('./conversation.js');
  const id = 'the id of the conversation';
  conversation
    .command('list')
    .option('--chat <name>', 'only the conversations of this chat')
    .option('--tenant <key>', 'only the conversations of this tenant')
    .option('--owner <name>', 'only the conversations of this end user or group')
    .option('--cursor <cursor>', 'continue from the cursor printed at the end of the previous page')
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .runs(module, 'conversationList');
  conversation
    .command('show')
    .argument('<conversation>', id)
    .description('print the latest turns of a conversation')
    .option('--before <turn>', 'only turns with a lower number')
    .option('-n, --limit <count>', 'maximum number of turns (default: 50)')
    .runs(module, 'conversationShow');
  conversation
    .command('delete')
    .argument('<conversation>', id)
    .option('-y, --yes', 'do not ask for confirmation')
    .runs(module, 'conversationDelete');
}
