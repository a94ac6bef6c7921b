// Tells apart recorded conversations that differ only in their instructions, after these have been edited. Their order
// cannot: it may have changed too.
import type { PastConversation } from '../past.js';

const wordsOf = (text = ''): Set<string> => new Set(text.match(/[\p{L}\p{N}]+/gu));

export class Twins {
  /** By word: the digest of the only prompt that has it. */
  readonly #owners = new Map<string, string | undefined>();
  /** By prompt: how many words only it has. */
  readonly #counts = new Map<string | undefined, number>();

  constructor(conversations: readonly PastConversation[]) {
    const texts = new Map(conversations.map(({ digests, instructions }) => [digests!.all, instructions]));
    if (texts.size < 2) return;
    for (const [prompt, text] of texts)
      for (const word of wordsOf(text)) this.#owners.set(word, this.#owners.has(word) ? undefined : prompt);
    for (const prompt of this.#owners.values()) this.#counts.set(prompt, (this.#counts.get(prompt) ?? 0) + 1);
  }

  /** The digests of the recorded prompts whose own words are all in these instructions. */
  recognize(instructions: string): string[] {
    const found = new Map<string, number>();
    for (const word of wordsOf(instructions)) {
      const prompt = this.#owners.get(word);
      if (prompt !== undefined) found.set(prompt, (found.get(prompt) ?? 0) + 1);
    }
    return [...found].flatMap(([prompt, count]) => (count === this.#counts.get(prompt) ? prompt : []));
  }
}
