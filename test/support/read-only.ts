// The read-only logins, exactly as the manual gives them.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const PAGE = readFileSync(join(__dirname, '../../docs/reference/formats.md'), 'utf8');
export const READER_PASSWORD = 'only-reads';

function blocksOf(language: string, prefix: string, user: string): string[] {
  const blocks = [...PAGE.matchAll(new RegExp(`\`\`\`${language}\n([^\`]*)\n\`\`\``, 'g'))].map(([, text]) => text!);
  return blocks.map((text) =>
    text
      .replace(/\b(muster|reader)\b/g, (word) => (word === 'muster' ? prefix : user))
      .replace('PASSWORD', READER_PASSWORD),
  );
}

/** The arguments of the command ACL. Redis joins the words of a selector. */
export const readerAcl = (prefix: string, user: string, inCluster = false): string[] =>
  blocksOf('redis', prefix, user)[inCluster ? 1 : 0]!.split(' ').slice(1);

export const readerGrants = (prefix: string, user: string): string => blocksOf('sql', prefix, user)[0]!;

export function asReader(url: string, user: string): string {
  return Object.assign(new URL(url), { username: user, password: READER_PASSWORD }).href;
}
