// Asks a question in the terminal.
import { createInterface } from 'node:readline';
import { InvalidInput } from '../../../base/errors/errors.js';

/** Resolves to the trimmed answer, or to '' if the input ends. */
export async function ask(question: string): Promise<string> {
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  const answer = await new Promise<string>((resolve) => {
    lines.once('close', () => resolve(''));
    lines.question(question, resolve);
  });
  lines.close();
  return answer.trim();
}

/** Rejects with INVALID_INPUT unless the user agrees. `done`: what the command would have done, such as 'deleted'. */
export async function requireYes(question: string, done: string): Promise<void> {
  if (!/^y(es)?$/i.test(await ask(`${question} [y/N] `)))
    throw InvalidInput('The confirmation', `it is not 'y', so nothing was ${done}`);
}
