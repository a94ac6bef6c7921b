// The prompts that Muster gives a coding agent, and the messages of its commits.
import type { Decision } from '../../core/adapter/index.js';
import type { Ask } from './permissions.js';

/** The earlier turns that a recap covers, besides the first. */
const RECAPPED_TURNS = 8;
const RECAPPED_CHARACTERS = 4000;
const MAX_SUBJECT = 72;

export interface Exchange {
  readonly prompt: string;
  readonly summary: string;
}

const RULES =
  'Make the change in the working directory. Do not commit or push: the files that you leave are committed for you. End with a short summary of what you changed.';
export const CONTINUE = 'Your last turn was interrupted before it ended. Continue the work.';

export function withLosses(
  prompt: string,
  { lostGit, lostIgnored }: { lostGit: boolean; lostIgnored: boolean },
): string {
  const lost = [
    ...(lostIgnored ? ['the files that git ignores, such as installed packages'] : []),
    ...(lostGit ? ['your own commits, branches and stashes (the working directory is unchanged)'] : []),
  ];
  return lost.length === 0 ? prompt : `${prompt}\n\nSince your last turn, these have been deleted: ${lost.join('; ')}.`;
}

/** `lessons`: earlier outcomes, or ''. */
export const firstPrompt = (request: string, lessons: string): string =>
  [request, RULES, lessons].filter(Boolean).join('\n\n');

export function afterDecision({ question }: Ask, { approved, comment }: Decision): string {
  const answer = approved
    ? 'It was approved, but has not run yet. Make exactly that call again, and continue the work.'
    : 'It was refused. Do not make that call. Continue without it, or explain why you cannot.';
  const asked = `Your last turn was interrupted to ask a reviewer: ${question.slice(0, 5 * RECAPPED_CHARACTERS)}`;
  return [asked, answer, ...(comment ? [`The reviewer wrote: ${comment}`] : [])].join('\n\n');
}

/** For a new session, which knows nothing of the earlier turns. */
export function withRecap(earlier: readonly Exchange[], prompt: string): string {
  if (earlier.length === 0) return prompt;
  const recap = earlier.flatMap(({ prompt, summary }, i) => {
    if (i > 0 && i < earlier.length - RECAPPED_TURNS) return [];
    const told = i === 0 ? [] : [`You were then told:\n${prompt.slice(0, RECAPPED_CHARACTERS)}`];
    return [...told, ...(summary === '' ? [] : [`You answered:\n${summary.slice(-RECAPPED_CHARACTERS)}`])];
  });
  const begun = 'You have already begun this work, and the working directory has your changes.';
  return [earlier[0]!.prompt, begun, ...recap, `Now:\n${prompt}`].join('\n\n');
}

export function commitMessage(request: string, summary: string): string {
  const line = [...request.split('\n')[0]!.trim()];
  const subject = line.length > MAX_SUBJECT ? `${line.slice(0, MAX_SUBJECT - 1).join('')}…` : line.join('');
  return summary === '' ? subject : `${subject}\n\n${summary}`;
}
