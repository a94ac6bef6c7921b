// Prints the types that the package's entry points export, and all types that these refer to, as a TypeGraph (changes.ts).
import { fileURLToPath } from 'node:url';
import { API, ModifierFlags, SignatureKind, SymbolFlags, TypeFlags } from 'typescript/sync';

const root = fileURLToPath(new URL('../../', import.meta.url));
/** The internals that `client.instance`, MemoryWorld and the simulator expose. Their members are not public. */
const INTERNAL = /^(Instance|Ports|Stores|Emitter|Memory(?!World$)\w+|\w+Store)$/;
/** Members whose types are such internals. Only their names are recorded. */
const INTERNAL_MEMBERS = /^(Tampering\.\w+|Self\.process|Client\.onBehalfOf|RunningAgent\.start)$/;
/** Programs never call the constructors of the other classes. */
const CONSTRUCTED = /Error$|^(ManualClock|MemoryWorld|Chance|MusterSaver)$/;
/** Interfaces that only Muster implements. */
const HANDLES = /^(Context|Flow|Capability|Offer|Workflow|AgentDefinition)$/;

const api = new API({ cwd: root });
const [{ checker, program }] = api.createSnapshot({ openProjects: [`${root}tsconfig.build.json`] }).getProjects();
const ids = new Map();
const shapes = [];

const isOwn = (symbol) => symbol.declarations.some(({ path }) => !path.includes('/node_modules/'));
const isNominal = (symbol) => Boolean(symbol?.flags & (SymbolFlags.Class | SymbolFlags.Interface));

/** The alternatives of a type. */
function describe(type) {
  if (type.isUnionType()) return [...new Set(type.getTypes().flatMap(describe))];
  if (type.isLiteralType() || type.isIntrinsicType() || type.isTemplateLiteralType())
    return [checker.typeToString(type)];
  if (!(type.flags & (TypeFlags.Object | TypeFlags.Intersection))) return ['generic'];
  const primitive = type.isIntersectionType() && type.getTypes().find((part) => part.flags & TypeFlags.Primitive);
  if (primitive) return describe(primitive);
  if (INTERNAL.test((type.getAliasSymbol() ?? type.getSymbol())?.name)) return ['internal'];
  if (!ids.has(type.id)) {
    const id = shapes.push(undefined) - 1;
    ids.set(type.id, id);
    shapes[id] = shapeOf(type);
  }
  return [ids.get(type.id)];
}

function shapeOf(type) {
  const symbol = type.getSymbol();
  const args = () => (type.isTypeReference() ? checker.getTypeArguments(type).map(describe) : []);
  if (checker.isTupleType(type)) return { name: 'ReadonlyArray', args: [[...new Set(args().flat())]] };
  if (isNominal(symbol) && !isOwn(symbol))
    return { name: symbol.name, args: /\/lib\.[\w.]+\.d\.ts$/.test(symbol.declarations[0].path) ? args() : [] };
  const fields = checker.getPropertiesOfType(type).filter(isPublic);
  const typeOfField = (field) =>
    INTERNAL_MEMBERS.test(`${symbol?.name}.${field.name}`)
      ? [...(field.flags & SymbolFlags.Optional ? ['absent'] : []), 'internal']
      : typeOf(field);
  const calls = [
    ...checker.getSignaturesOfType(type, SignatureKind.Call),
    ...(CONSTRUCTED.test(symbol?.name) ? checker.getSignaturesOfType(type, SignatureKind.Construct) : []),
  ];
  const [index] = checker.getIndexInfosOfType(type);
  return {
    ...((symbol?.flags & SymbolFlags.Class || HANDLES.test(symbol?.name)) && { isHandle: true }),
    ...(fields.length > 0 && { fields: Object.fromEntries(fields.map((field) => [field.name, typeOfField(field)])) }),
    ...(calls.length > 0 && { calls: calls.map(callOf) }),
    ...(index && { index: describe(index.valueType) }),
  };
}

function isPublic(field) {
  if (/^(#|__[#@]|prototype$)/.test(field.name)) return false;
  if (field.declarations.length === 0) return true;
  const isPrivate = () => field.declarations[0].resolve().modifierFlags & ModifierFlags.NonPublicAccessibilityModifier;
  return isOwn(field) && !isPrivate() && !field.getJsDocTags(checker).some(({ name }) => name === 'internal');
}

function typeOf(symbol, isOptional = symbol.flags & SymbolFlags.Optional) {
  const alternatives = describe(checker.getTypeOfSymbol(symbol));
  return isOptional ? ['absent', ...alternatives.filter((one) => one !== 'undefined')] : alternatives;
}

function callOf(signature) {
  const takes = signature.getParameters().map((parameter) => {
    const node = parameter.valueDeclaration?.resolve();
    return typeOf(parameter, Boolean(node?.questionToken ?? node?.initializer ?? node?.dotDotDotToken));
  });
  return { takes, returns: describe(checker.getReturnTypeOfSignature(signature)) };
}

const values = {};
const types = {};
const { paths } = api.parseConfigFile(`${root}tsconfig.json`).options;
for (const [entry, [file]] of Object.entries(paths)) {
  const module = checker.getSymbolAtLocation(program.getSourceFile(root + file.slice(2)));
  for (const exported of checker.getExportsOfModule(module)) {
    const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    const node = exported.declarations[0].resolve();
    const isValue = symbol.flags & SymbolFlags.Value && !node.isTypeOnly && !node.parent.parent?.isTypeOnly;
    const name = `${entry}: ${exported.name}`;
    if (isValue) values[name] = typeOf(symbol);
    if (symbol.flags & SymbolFlags.Type) types[name] = describe(checker.getDeclaredTypeOfSymbol(symbol));
  }
}
api.close();
process.stdout.write(JSON.stringify({ values, types, shapes }));
