// The public members of an interface or class, read from its source as Biome formats it: for the SDK reference.
import { readFileSync } from 'node:fs';
import path from 'node:path';

export interface Member {
  /** As it is used: `submit(capability, input?, options?)`, or the name of a field. */
  readonly name: string;
  /** The type of a field, or what a method returns. */
  readonly type: string;
  /** The first paragraph of its doc comment, on one line. */
  readonly says: string;
}

const root = path.resolve(__dirname, '../..');

/**
 * `symbol`: the name of an exported interface or class of that file. Overloads of a method are one member, the first.
 */
export function membersOf(file: string, symbol: string): Member[] {
  const lines = readFileSync(path.join(root, file), 'utf8').split('\n');
  const start = lines.findIndex((line) => new RegExp(`^export (interface|class) ${symbol}\\b`).test(line));
  if (start < 0) throw new Error(`${file} has no ${symbol}`);
  const members: Member[] = [];
  let comment: string[] = [];
  for (let at = start + 1; lines[at] !== '}'; at++) {
    const line = lines[at]!;
    if (line.startsWith('  /**')) {
      comment = [];
      for (; ; at++) {
        comment.push(lines[at]!.replace(/^\s*(\/\*\*|\*\/|\*)?\s?/, '').replace(/\s*\*\/\s*$/, ''));
        if (lines[at]!.includes('*/')) break;
      }
      continue;
    }
    if (!/^ {2}[a-z]/i.test(line)) continue;
    let text = line;
    while (!/[;{]$/.test(text) || opened(text.replace(/\{$/, '')) > 0) text += ` ${lines[++at]!.trim()}`;
    // The body of a method, or of an object type, ends at its own indentation.
    if (text.endsWith('{')) while (lines[at] !== '  }') at++;
    const member = comment[0]?.startsWith('@internal') === true ? undefined : parse(text);
    if (member !== undefined && !members.some(({ name }) => name.split('(')[0] === member.name.split('(')[0]))
      members.push({ ...member, says: firstParagraph(comment) });
    comment = [];
  }
  return members;
}

function firstParagraph(comment: readonly string[]): string {
  const [first] = comment.join('\n').trim().split('\n\n');
  return first!.replace(/\s+/g, ' ');
}

function parse(text: string): Omit<Member, 'says'> | undefined {
  const plain = text.replace(/\s*[;{]$/, '').trim();
  if (/^(private|protected|static|declare|constructor)\b/.test(plain)) return undefined;
  const signature = plain.replace(/^(readonly|async|get) /, '').replace(/^(async|get) /, '');
  const open = /^\w+(<|\()/.exec(signature);
  if (open === null || plain.startsWith('get ')) {
    const [, name, type = ''] = /^(\w+\??)(?:\(\))?(?:: ([\s\S]*))?$/.exec(signature) ?? [];
    return name === undefined ? undefined : { name, type: type.replace(/ = .*$/, '') };
  }
  const begin = argumentsAt(signature);
  const end = closing(signature, begin);
  const declared = split(signature.slice(begin + 1, end)).filter((parameter) => !parameter.startsWith('this:'));
  const parameters = declared.map((parameter) => {
    const name = /^\w+/.exec(parameter)?.[0] ?? 'options';
    return /^\w+\?/.test(parameter) || / = /.test(parameter) ? `${name}?` : name;
  });
  return {
    name: `${/^\w+/.exec(signature)![0]}(${parameters.join(', ')})`,
    type: signature.slice(end + 1).replace(/^:\s*/, ''),
  };
}

const OPEN = '([{<';
const CLOSE = ')]}>';

/** The number of open brackets. The `>` of an arrow does not close one. */
function opened(text: string): number {
  let depth = 0;
  for (const character of text.replaceAll('=>', '  '))
    depth += OPEN.includes(character) ? 1 : CLOSE.includes(character) ? -1 : 0;
  return depth;
}

/** Where the parameters begin: after the type parameters, if there are any. */
function argumentsAt(signature: string): number {
  const first = signature.search(/[<(]/);
  return signature[first] === '(' ? first : signature.indexOf('(', closing(signature, first));
}

function closing(text: string, begin: number): number {
  for (let end = begin + 1; end < text.length; end++) if (opened(text.slice(begin, end + 1)) === 0) return end;
  throw new Error(`a bracket is not closed in ${text}`);
}

/** Splits at top-level commas. */
function split(parameters: string): string[] {
  const parts: string[] = [];
  let from = 0;
  for (let at = 0; at <= parameters.length; at++) {
    if (at < parameters.length && (parameters[at] !== ',' || opened(parameters.slice(from, at)) !== 0)) continue;
    const part = parameters.slice(from, at).trim();
    if (part !== '') parts.push(part);
    from = at + 1;
  }
  return parts;
}
