// Lists the exports of a JavaScript or TypeScript file from its syntax tree: names, signatures, doc comments and class
// methods.
import type { Node } from '@babel/types';
import { type DocComment, parseDoc } from './doc-comment.js';
import { parseScript, type Unparsed } from './source-files.js';

export interface Exported {
  readonly name: string;
  readonly kind: 'function' | 'class' | 'const' | 'type' | 're-export';
  /** 1-based. */
  readonly line: number;
  /** Its declarations without their bodies. An overloaded function has several. */
  readonly forms: readonly { readonly signature: string; readonly doc: DocComment | null }[];
  /** The public methods of a class. */
  readonly methods: readonly Exported[];
}

export interface ScannedFile {
  /** The first doc comment of the file, if it does not belong to an export. */
  readonly intro: DocComment | null;
  readonly exported: readonly Exported[];
}

/**
 * `node` is the declaration or value. `outer` is the enclosing statement or property, which carries the doc comment.
 */
interface Binding {
  readonly name: string;
  readonly node: Node;
  readonly outer: Node;
}

const maxSignature = 2_000;

/** Returns the exports in source order. */
export function scanExports(file: string, source: string): ScannedFile | Unparsed {
  const tree = parseScript(file, source);
  if ('problem' in tree) return tree;
  const { body } = tree.program;
  const locals = grouped(body.flatMap((statement) => declared(statement, statement)));
  const bindings = body
    .flatMap((statement) => exportsOf(statement, source))
    .flatMap((each) => {
      const isAlias = each.outer.type === 'ExportNamedDeclaration' && each.outer.declaration;
      const local = each.node.type === 'Identifier' && !isAlias ? locals.get(each.node.name) : undefined;
      return local?.map((one) => ({ ...one, name: each.name === 'default' ? one.name : each.name })) ?? [each];
    });
  const first = tree.comments?.find(isDoc);
  const isIntro =
    first !== undefined && first.end! <= (body[0]?.start ?? 0) && !bindings.some(({ outer }) => docOf(outer) === first);
  return { intro: isIntro ? parseDoc(first.value) : null, exported: described(bindings, source) };
}

function declared(node: Node, outer: Node): Binding[] {
  if (node.type === 'ExportNamedDeclaration') return node.declaration ? declared(node.declaration, outer) : [];
  if (node.type !== 'VariableDeclaration')
    return 'id' in node && node.id ? [{ name: nameOf(node.id), node, outer }] : [];
  return node.declarations.flatMap((each) =>
    namesIn(each.id).map((name) => ({ name, node: each.init ?? each, outer })),
  );
}

/** The variables that a pattern such as `{ a, b: [c] }` declares. */
function namesIn(node: Node | null): string[] {
  if (node?.type === 'ObjectPattern') return node.properties.flatMap(namesIn);
  if (node?.type === 'ArrayPattern') return node.elements.flatMap(namesIn);
  if (node?.type === 'ObjectProperty') return namesIn(node.value);
  if (node?.type === 'AssignmentPattern') return namesIn(node.left);
  if (node?.type === 'RestElement') return namesIn(node.argument);
  return node?.type === 'Identifier' ? [node.name] : [];
}

function exportsOf(outer: Node, source: string): Binding[] {
  if (outer.type === 'ExportAllDeclaration' || (outer.type === 'ExportNamedDeclaration' && outer.source))
    return [{ name: source.slice(outer.start!, outer.end!), node: outer, outer }];
  if (outer.type === 'ExportNamedDeclaration') {
    const listed = outer.specifiers.filter((each) => each.type === 'ExportSpecifier');
    return [
      ...declared(outer, outer),
      ...listed.map((each) => ({ name: nameOf(each.exported), node: each.local, outer })),
    ];
  }
  if (outer.type === 'TSExportAssignment') return [{ name: 'default', node: outer.expression, outer }];
  if (outer.type === 'ExportDefaultDeclaration')
    return [declared(outer.declaration, outer)[0] ?? { name: 'default', node: outer.declaration, outer }];
  const targets: string[] = [];
  let node = outer.type === 'VariableDeclaration' ? outer.declarations[0]!.init : null;
  if (outer.type === 'ExpressionStatement') node = outer.expression;
  for (; node?.type === 'AssignmentExpression'; node = node.right) targets.push(nameOf(node.left));
  const target = targets.find((each) => /^module\.exports$|^(?:module\.)?exports\.[^.]+$/.test(each));
  if (target === undefined || !node) return [];
  if (target !== 'module.exports') return [{ name: target.split('.').at(-1)!, node, outer }];
  if (node.type !== 'ObjectExpression') return [{ name: 'default', node, outer }];
  return node.properties.flatMap((each) =>
    'key' in each ? [{ name: nameOf(each.key), node: 'value' in each ? each.value : each, outer: each }] : [],
  );
}

function described(bindings: readonly Binding[], source: string): Exported[] {
  const all = [...grouped(bindings)].map(([name, group]): Exported => {
    const { node, outer } = group[0]!;
    // The implementation signature of an overloaded function is not callable, but it may have the only doc comment.
    const overloads = group.filter((each) => /^TSDeclare/.test(each.node.type));
    const hidden =
      overloads.length === 0 ? undefined : group.find((each) => 'params' in each.node && 'body' in each.node);
    const forms = group
      .filter((each) => each !== hidden)
      .map((each, at) => {
        const comment = docOf(each.outer) ?? (at === 0 && hidden ? docOf(hidden.outer) : undefined);
        return { signature: signatureOf(each, source), doc: comment ? parseDoc(comment.value) : null };
      });
    return {
      name,
      kind: kindOf(node),
      line: outer.loc!.start.line,
      forms,
      methods: described(methodsOf(node), source),
    };
  });
  return all.sort((a, b) => a.line - b.line);
}

function methodsOf(node: Node): Binding[] {
  if (node.type !== 'ClassDeclaration' && node.type !== 'ClassExpression') return [];
  return node.body.body
    .filter((each) => each.type === 'ClassMethod' || each.type === 'TSDeclareMethod')
    .filter((each) => (each.accessibility ?? 'public') === 'public' && /^[^_]/.test(nameOf(each.key)))
    .map((each) => ({ name: nameOf(each.key), node: each, outer: each }));
}

function kindOf(node: Node): Exported['kind'] {
  if ('params' in node) return 'function';
  if (/^Export/.test(node.type)) return 're-export';
  return /^Class/.test(node.type) ? 'class' : /^TS.*Declaration$/.test(node.type) ? 'type' : 'const';
}

/** Functions and classes up to their body, types in full, and values up to the end of their first line. */
function signatureOf({ node, outer }: Binding, source: string): string {
  const kind = kindOf(node);
  const body = (kind === 'function' || kind === 'class') && 'body' in node ? (node.body as Node) : undefined;
  const end = (body?.extra?.parenStart as number | undefined) ?? body?.start ?? outer.end!;
  const cut = kind === 'const' ? source.slice(node.start!, end).indexOf('\n') : -1;
  const text = source.slice(outer.start!, cut === -1 ? end : node.start! + cut).trim();
  if (cut !== -1 || text.length > maxSignature) return `${text.slice(0, maxSignature)} …`;
  return text.replace(/\s*(?:=>|;)$/, '');
}

function nameOf(node: Node): string {
  if (node.type === 'MemberExpression') return `${nameOf(node.object)}.${nameOf(node.property)}`;
  return node.type === 'Identifier' ? node.name : node.type === 'StringLiteral' ? node.value : '';
}

const grouped = (bindings: readonly Binding[]) => Map.groupBy(bindings, ({ name }) => name);

const isDoc = ({ type, value }: { type: string; value: string }) => type === 'CommentBlock' && value.startsWith('*');
const docOf = (node: Node) => node.leadingComments?.findLast(isDoc);
