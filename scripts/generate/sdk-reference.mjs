// Prints the SDK reference as JSON: its pages, made from the declarations and doc comments in src/, and the public names
// that have no description. test/contracts/sdk.full.test.ts compares the pages, and writes them for `npm run generate`.
// TypeDoc and API Extractor need the compiler API of TypeScript 6, so this uses the API of the project's own compiler.
import { fileURLToPath } from 'node:url';
import { SyntaxKind } from 'typescript/ast';
import { API, ModifierFlags, SymbolFlags, TypeFlags } from 'typescript/sync';

/** Page, title, entry points, and their guide. A type that is not exported is on the first page that uses it. */
const PAGES = [
  ['sdk', 'SDK reference', ['muster'], 'guides/tasks'],
  ['sdk-features', 'SDK reference: feature APIs', []],
  ['sdk-client', 'SDK reference: muster/client', ['muster/client'], 'guides/application'],
  ['sdk-ai', 'SDK reference: muster/ai', ['muster/ai'], 'integrations/ai-sdk'],
  ['sdk-chat', 'SDK reference: muster/chat', ['muster/chat', 'muster/chat/browser'], 'guides/chat'],
  ['sdk-coding', 'SDK reference: muster/coding', ['muster/coding'], 'guides/coding-agents'],
  ['sdk-repositories', 'SDK reference: muster/repositories', ['muster/repositories'], 'samples/agents'],
  ['sdk-a2a', 'SDK reference: muster/a2a', ['muster/a2a'], 'integrations/a2a'],
  ['sdk-langgraph', 'SDK reference: muster/langgraph', ['muster/langgraph'], 'integrations/langgraph'],
  ['sdk-adapter', 'SDK reference: muster/adapter', ['muster/adapter'], 'integrations/writing-an-adapter'],
  ['sdk-testing', 'SDK reference: muster/testing', ['muster/testing'], 'guides/testing'],
];
/** The declarations of `muster` that belong on the page of the feature APIs. */
const FEATURE_SOURCES = [
  'core/(data/artifacts|messaging/subscriptions|ports|queue/dead-letters|registry|schedules|workflows/histories)/',
  'core/policies/(?!breakers/)',
  'modules/(?!views/|automation/patterns/offer)',
  'integrations/chat/conversations/',
];
const FEATURE = new RegExp(`/src/(${FEATURE_SOURCES.join('|')})`);
/** Public only for Muster's own agents, CLI and simulator. */
const INTERNAL = /^(Client\.(instance|onBehalfOf)|RunningAgent\.start|Self\.process|MemoryWorld\.(?!clock$)\w+)$/;
/** The description of an option that is accepted, but is omitted from the reference. */
const WITHOUT_EFFECT = 'Has no effect.';
/** Types without a section: internals, and helpers that only compute other types. */
const OPAQUE =
  /^(Instance|Config|Ports|Printable|Generated|BaseEntry|Clock|Random|Memory(?!World$)\w+|CapabilityContract|ResultOf|Bytes|Json|Checked|Named|McpTools|Chunks|Sending|MusterEvents|Temporal\w+|WithDurations|PlainTimes)$/;
/** Programs never call the constructors of the other classes. */
const CONSTRUCTED = /Error$|^(Manual\w+|MemoryWorld|Chance|MusterSaver)$/;

const root = fileURLToPath(new URL('../../', import.meta.url));
const api = new API({ cwd: root });
const [{ checker, program }] = api.createSnapshot({ openProjects: [`${root}tsconfig.build.json`] }).getProjects();
const { paths } = api.parseConfigFile(`${root}tsconfig.json`).options;

// ---------------------------------------------------------------- reading the declarations

const is = (node, kind) => node.kind === SyntaxKind[kind];
const isOwn = (symbol) => symbol.declarations.some(({ path }) => !path.includes('/node_modules/'));
const nodesOf = (symbol) => symbol.declarations.map((handle) => handle.resolve());
const target = (symbol) => (symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);
const isHidden = (node) =>
  node.modifierFlags & ModifierFlags.NonPublicAccessibilityModifier || /@internal/.test(commentOf(node));

function commentOf(node) {
  const documented = is(node, 'VariableDeclaration') ? node.parent.parent : node;
  const comment = documented.jsDoc?.at(-1)?.getText() ?? '';
  // The text of a comment includes the line comments before it.
  const body = comment.slice(comment.indexOf('/**') + 3, -2);
  return body.replace(/^ *\* ?/gm, '').trim();
}

/** The text of an argument of `.meta()` or `.describe()`. It may be in a constant. */
function descriptionIn(node) {
  if (node === undefined) return undefined;
  if (is(node, 'Identifier')) return descriptionIn(nodesOf(target(checker.getSymbolAtLocation(node)))[0].initializer);
  return descriptionIn(node.properties?.find(({ name }) => name?.text === 'description')?.initializer) ?? node.text;
}

/** The description of a zod schema: the last one in its chain of calls, or that of the schema which it refines. */
function schemaDescription(node) {
  if (node === undefined) return '';
  if (is(node, 'CallExpression')) {
    const isDescription = /^(meta|describe)$/.test(node.expression.name?.text);
    return (isDescription && descriptionIn(node.arguments[0])) || schemaDescription(node.expression);
  }
  if (is(node, 'PropertyAssignment')) return schemaDescription(node.initializer);
  if (is(node, 'PropertyAccessExpression')) return node.name.text === 'shape' ? '' : schemaDescription(node.expression);
  const symbol = is(node, 'ShorthandPropertyAssignment')
    ? checker.getShorthandAssignmentValueSymbol(node)
    : is(node, 'Identifier') && checker.getSymbolAtLocation(node);
  return symbol && isOwn(target(symbol)) ? schemaDescription(nodesOf(target(symbol))[0].initializer) : '';
}

/** The argument of `.default()` in the chain of a zod schema. */
function schemaDefault(node) {
  if (node?.expression === undefined) return undefined;
  return node.expression.name?.text === 'default' ? oneLine(node.arguments[0]) : schemaDefault(node.expression);
}

/** The declaration of `schema`, for a type such as `z.infer<typeof schema>`. */
function schemaOf({ type }) {
  if (type?.typeArguments === undefined) return undefined;
  const [first] = type.typeArguments;
  if (!type.getText().startsWith('z.') || first.exprName === undefined) return schemaOf({ type: first });
  return nodesOf(target(checker.getSymbolAtLocation(first.exprName)))[0];
}

/** The project's own named types that a piece of syntax mentions. */
function mentioned(node, found = []) {
  if (is(node, 'TypeReference')) {
    const symbol = target(checker.getSymbolAtLocation(node.typeName));
    if (isOwn(symbol) && !(symbol.flags & SymbolFlags.TypeParameter) && !OPAQUE.test(symbol.name)) found.push(symbol);
  }
  node.forEachChild((child) => void mentioned(child, found));
  return found;
}

const oneLine = (node) =>
  node
    .getText()
    .replace(/\/\*\*[\s\S]*?\*\/|\breadonly (?=\w+\??:|\[\w+ in)/g, '')
    .replace(/\s+/g, ' ')
    .replace(/^\| |(?<=[(<[]) (\| )?|,? (?=[)>\]])|;(?= \})/g, '');
const generics = ({ typeParameters }) =>
  typeParameters ? `<${typeParameters.map(({ name }) => name.text).join(', ')}>` : '';

/** A type that the source does not spell out. Of a large object, only the names of the fields are shown. */
function inferred(type) {
  const text = checker.typeToString(type).replace(/ \| undefined/g, '');
  const defined = checker.getNonNullableType(type);
  const name = namesOfTypes.get(defined.id);
  if (name !== undefined) return type.getTypes()?.some(({ flags }) => flags & TypeFlags.Null) ? `${name} | null` : name;
  if (!/\{|\.\.\./.test(text) || (text.length <= 60 && !text.includes('...')))
    return text.replaceAll('"', "'").replaceAll('; }', ' }');
  if (defined.isUnionType()) return [...new Set(defined.getTypes().map(inferred))].join(' | ');
  if (defined.isTypeReference() && defined.getSymbol())
    return `${defined.getSymbol().name}<${checker.getTypeArguments(defined).map(inferred).join(', ')}>`;
  return `{ ${checker.getPropertiesOfType(defined).map(fieldName).join(', ') || '…'} }`;
}

const fieldName = (symbol) => symbol.name + (symbol.flags & SymbolFlags.Optional ? '?' : '');
const parametersOf = (node) => node.parameters.filter(({ name }) => name.text !== 'this');
/** A destructured parameter is named after the last word of its type. */
const patternName = ({ type }) => /[A-Z][a-z]+$/.exec(type?.typeName?.text ?? 'Options')[0].toLowerCase();
const parameterName = (node) =>
  `${node.dotDotDotToken ? '...' : ''}${node.name.text ?? patternName(node)}${(node.questionToken ?? node.initializer) ? '?' : ''}`;

function signature(name, node) {
  const parameters = parametersOf(node).map(
    (one) => `${parameterName(one)}: ${one.type ? oneLine(one.type) : inferred(checker.getTypeAtLocation(one))}`,
  );
  const result = () => inferred(checker.getReturnTypeOfSignature(checker.getSignatureFromDeclaration(node)));
  const end = is(node, 'Constructor') ? ')' : `): ${node.type ? oneLine(node.type) : result()}`;
  const line = `${name}${generics(node)}(${parameters.join(', ')}${end}`;
  return line.length <= 100
    ? line
    : `${name}${generics(node)}(\n${parameters.map((one) => `  ${one},\n`).join('')}${end}`;
}

/** A function, method or field. The implementation of an overloaded function is not a signature. */
function itemOf(symbol, declarations = nodesOf(symbol)) {
  const nodes = declarations.filter((node) => declarations.length === 1 || !node.body || !node.parameters);
  const [node = declarations[0]] = nodes;
  const isCallable = node.parameters !== undefined && !is(node, 'GetAccessor');
  const types = nodes.flatMap((one) =>
    [...(one.parameters ?? one.initializer?.parameters ?? []), one].map(({ type }) => type).filter(Boolean),
  );
  const says =
    [...new Set(nodes.map(commentOf))].join('\n\n').trim() || (isSchemaField(node) ? schemaDescription(node) : '');
  const preset = isSchemaField(node) && !/default/i.test(says) && schemaDefault(node.initializer);
  return { symbol, nodes, node, isCallable, says, preset, mentions: types.flatMap((type) => mentioned(type)) };
}

const isSchemaField = (node) => is(node, 'PropertyAssignment') || is(node, 'ShorthandPropertyAssignment');

/** An export or a type, with its members. `entry`: the entry point that exports it, if any. */
function sectionOf(symbol, page, entry) {
  const section = {
    ...itemOf(
      symbol,
      nodesOf(symbol).filter((node) => !is(node, 'VariableDeclaration') || !(symbol.flags & SymbolFlags.Type)),
    ),
    name: symbol.name,
    page,
    entry,
    members: [],
  };
  const { node } = section;
  if (page === 'sdk' && FEATURE.test(symbol.declarations[0].path)) section.page = 'sdk-features';
  if (!(symbol.flags & SymbolFlags.Type)) return section;
  const type = checker.getDeclaredTypeOfSymbol(symbol);
  const schema = schemaOf(node);
  if (schema) section.says ||= commentOf(schema) || schemaDescription(schema.initializer);
  if (type.flags & (TypeFlags.Object | TypeFlags.Intersection))
    section.members = [type, ...(is(node, 'ClassDeclaration') ? [checker.getTypeOfSymbol(symbol)] : [])]
      .flatMap((side) => checker.getPropertiesOfType(side))
      .filter((one) => isOwn(one) && !/^(#|__)/.test(one.name) && !INTERNAL.test(`${symbol.name}.${one.name}`))
      .map((one) => itemOf(one))
      .filter((one) => !isHidden(one.node) && one.says !== WITHOUT_EFFECT);
  if (section.members.length > 0) section.mentions = [];
  if (section.members.length > 0 || type.isUnionType())
    namesOfTypes.set(type.id, namesOfTypes.get(type.id) ?? symbol.name);
  const made = CONSTRUCTED.test(symbol.name) && node.members?.find((one) => is(one, 'Constructor') && !isHidden(one));
  if (made) Object.assign(section, { made, mentions: itemOf(symbol, [made]).mentions });
  return { ...section, type, schema };
}

function exportsOf(entry) {
  const module = checker.getSymbolAtLocation(program.getSourceFile(root + paths[entry][0].slice(2)));
  return checker.getExportsOfModule(module).map((symbol) => [target(symbol), entry]);
}

/** The names that have a section or will get one. An internal type of the same name gets none. */
const taken = new Set(
  Object.keys(paths)
    .flatMap(exportsOf)
    .map(([{ name }]) => name),
);
/** By symbol id: the exports, and the types that they, their options and the namespaces of the client mention. */
const sections = new Map();
const namesOfTypes = new Map();
for (const [page, , entries] of PAGES) {
  const pending = entries.flatMap(exportsOf);
  for (const [symbol, entry] of pending) {
    if (sections.has(symbol.id) || (entry === undefined && taken.has(symbol.name))) continue;
    taken.add(symbol.name);
    const section = sectionOf(symbol, page, entry);
    sections.set(symbol.id, section);
    // The fields of data lead to internals, so only those of classes and options are followed.
    const takesAll = is(section.node, 'ClassDeclaration') || /Options$/.test(section.name);
    if ((entry === undefined && !takesAll && section.members.length > 0) || section.node.type?.checkType) continue;
    const followed = [section, ...section.members.filter(({ isCallable }) => isCallable || takesAll)];
    pending.push(...followed.flatMap(({ mentions }) => mentions.map((one) => [one])));
  }
}

// ---------------------------------------------------------------- writing the pages

const all = [...sections.values()].sort((a, b) => a.name.localeCompare(b.name, 'en'));
// Without the last word, `workflow()` and `Workflow`, or `Durable.model()` and `DurableModel`, would share an anchor.
const titleOf = ({ name, isCallable }) => (isCallable ? `${name}() function` : name);
const callOf = (owner, { symbol }) => `${owner.name}.${symbol.name}()`;
const methodTitle = (owner, method) => `${callOf(owner, method)} method`;
const anchorOf = (title) =>
  title
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-');
const code = (text) => (text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``);
const block = (lines) => `\`\`\`ts\n${lines.join('\n')}\n\`\`\``;

/** A comment as Markdown: `docs/x.md` becomes a link, and text that looks like an HTML tag stays visible. */
const prose = (comment) =>
  comment
    .split(/(```[\s\S]*?```|`[^`]*`)/)
    .map((part, index) =>
      index % 2 === 1
        ? part
        : part.replace(/\bdocs\/((?:\w+\/)?([\w-]+)\.md(?:#[\w-]+)?)/g, '[$2.md](../$1)').replace(/<(?=\w)/g, '\\<'),
    )
    .join('');

/** The section that declares a member, if that is not the section which has inherited it. */
const originOf = (section, { node }) => all.find((other) => other !== section && other.node === node.parent);
const ownMembers = (section) => section.members.filter((member) => originOf(section, member) === undefined);

function pageOf([page, title, entries, guide]) {
  const link = (section, text = section.name + (section.isCallable ? '()' : ''), anchor = titleOf(section)) =>
    `[${code(text)}](${section.page === page ? '' : `${section.page}.md`}#${anchorOf(anchor)})`;
  const linksOf = ({ mentions }, self) =>
    [...new Set(mentions.map(({ id }) => sections.get(id)))]
      .filter((one) => one && one !== self)
      .map((one) => link(one));
  const sentence = (start, parts) => (parts.length > 0 ? `${start} ${parts.join(', ')}.` : '');

  const row = (member) => {
    const { symbol, node } = member;
    const isDeclared = node.type !== undefined && !isSchemaField(node);
    const type = isDeclared
      ? oneLine(node.type).replace(/ \| undefined$/, symbol.flags & SymbolFlags.Optional ? '' : '$&')
      : inferred(checker.getTypeOfSymbol(symbol));
    const named = isDeclared
      ? sections.get(member.mentions[0]?.id)
      : all.find(({ name }) => name === type.replace(/^Array<|>$| \| null/g, ''));
    const inner = (node.type?.members ?? []).filter(commentOf).map((one) => ` \`${one.name.text}\`: ${commentOf(one)}`);
    const cells = [
      code(fieldName(symbol)),
      named ? link(named, type) : code(type),
      prose(member.says + inner.join('')) + (member.preset ? ` Default: ${code(member.preset)}.` : ''),
    ];
    return `| ${cells.map((cell) => cell.replace(/\s+/g, ' ').replaceAll('|', '\\|')).join(' | ')} |`;
  };

  const definition = (section) => {
    const { name, node, nodes, type, schema, made } = section;
    if (section.isCallable) return block(nodes.map((one) => signature(name, one)));
    if (made) return block([signature(`new ${name}`, made)]);
    if (node.initializer?.parameters) return block([signature(name, node.initializer)]);
    if (type === undefined)
      return block([
        `const ${name}: ${node.type ? oneLine(node.type) : inferred(checker.getTypeOfSymbol(section.symbol))}`,
      ]);
    if (section.members.length > 0) return '';
    if (!is(node, 'TypeAliasDeclaration')) return block([node.getText().replace(/^export /, '')]);
    const isDerived =
      (schema || /typeof/.test(node.type.getText())) && type.isUnionType() && type.getTypes().length <= 40;
    const text = isDerived
      ? type.getTypes().map(inferred).join(' | ')
      : schema
        ? checker.typeToString(type)
        : node.type.getText();
    return block([
      `type ${name}${generics(node)} = ${text}`.replace(/readonly (?=\w+\??:)/g, '').replace('= |', '=\n  |'),
    ]);
  };

  const text = (section) => {
    const own = ownMembers(section);
    const fields = own.filter(({ isCallable }) => !isCallable);
    const methods = own.filter(({ isCallable }) => isCallable);
    const uses = ({ mentions }) => mentions.some(({ id }) => id === section.symbol.id);
    const users = all.flatMap((other) => [
      ...(other !== section && (uses(other) || ownMembers(other).some((one) => !one.isCallable && uses(one)))
        ? [link(other)]
        : []),
      ...ownMembers(other)
        .filter((one) => other !== section && one.isCallable && uses(one))
        .map((one) => link(other, callOf(other, one), methodTitle(other, one))),
    ]);
    const origins = [...new Set(section.members.map((member) => originOf(section, member)))].filter(Boolean);
    const inherited = origins.map((origin) => {
      const has = ({ node }) => section.members.some((member) => member.node === node);
      const names = (members) => members.map(({ symbol }) => code(symbol.name)).join(', ');
      const [kept, omitted] = [ownMembers(origin).filter(has), ownMembers(origin).filter((one) => !has(one))];
      if (omitted.length === 0) return link(origin);
      return `${link(origin)} (${kept.length < omitted.length ? `only ${names(kept)}` : `without ${names(omitted)}`})`;
    });
    return [
      `### ${titleOf(section)}`,
      definition(section),
      prose(section.says),
      [
        section.entry && entries.length > 1 ? `Exported by ${code(section.entry)}.` : '',
        sentence('Types:', linksOf(section, section)),
        sentence('Has the members of', inherited),
        users.length <= 6 ? sentence('Used by', users) : '',
      ]
        .filter(Boolean)
        .join(' '),
      fields.length > 0 ? ['| Name | Type | Description |', '|---|---|---|', ...fields.map(row)].join('\n') : '',
      methods.length > 5
        ? sentence(
            'Methods:',
            methods.map((one) => link(section, one.symbol.name, methodTitle(section, one))),
          )
        : '',
      ...methods.flatMap((method) => [
        `#### ${methodTitle(section, method)}`,
        block(
          method.nodes.map((node) =>
            signature(`${node.modifierFlags & ModifierFlags.Static ? 'static ' : ''}${method.symbol.name}`, node),
          ),
        ),
        prose(method.says),
        sentence('Types:', linksOf(method, section)),
      ]),
    ];
  };

  const here = all.filter((section) => section.page === page);
  const groupOf = (section) =>
    section.type === undefined ? 0 : section.made || ownMembers(section).some(({ isCallable }) => isCallable) ? 1 : 2;
  const groups = ['Functions and constants', 'Classes and interfaces', 'Options and data']
    .map((heading, index) => [heading, here.filter((section) => groupOf(section) === index)])
    .filter(([, members]) => members.length > 0);
  const others = PAGES.filter(([other]) => other !== page).map(
    ([other, , [entry = 'feature APIs']]) => `[${entry}](${other}.md)`,
  );
  const parts = [
    `# ${title}`,
    `<!-- ${page}: begin (npm run generate) -->`,
    guide
      ? `The exports of ${entries.map(code).join(' and ')}, and the types that they use. For examples, read the [guide](../${guide}.md).`
      : 'The namespaces of a [`Client`](sdk.md#client), such as `client.limits`, and the types that they use.',
    sentence('The other pages of the SDK reference are', others),
    groups
      .map(
        ([heading, members]) =>
          `- [${heading}](#${anchorOf(heading)})${heading === 'Options and data' ? '' : `: ${members.map((one) => link(one)).join(', ')}`}`,
      )
      .join('\n'),
    ...groups.flatMap(([heading, members]) => [`## ${heading}`, ...members.flatMap(text)]),
    `<!-- ${page}: end -->`,
  ];
  return [`docs/reference/${page}.md`, `${parts.filter(Boolean).join('\n\n')}\n`];
}

const pages = Object.fromEntries(PAGES.map(pageOf));
const where = (node) =>
  `${node.getSourceFile().fileName.slice(root.length)}:${node.getSourceFile().text.slice(0, node.getStart()).split('\n').length}`;
/** A type with members is described by them. */
const undescribed = all.flatMap((section) => [
  ...(section.entry && section.says === '' && section.members.length === 0
    ? [`${where(section.node)} ${section.name}`]
    : []),
  ...ownMembers(section)
    .filter(({ says }) => says === '')
    .map(({ symbol, node }) => `${where(node)} ${section.name}.${symbol.name}`),
]);
api.close();
process.stdout.write(JSON.stringify({ entries: PAGES.flatMap(([, , entries]) => entries), pages, undescribed }));
