// Compiles Python files and lists their public names, with the parser of python3. The files are not executed.
import { dirname } from 'node:path';
import { ReferenceFailure, runCommand } from 'muster/repositories';
import type { ScannedFile } from './export-scan.js';
import type { Unparsed } from './source-files.js';

const program = `
import ast, copy, json, os, sys
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)

def doc(node):
    text = ast.get_docstring(node) if isinstance(node, (*FUNCTIONS, ast.ClassDef, ast.Module)) else None
    return text and dict(description=text, params=[], returns=None, throws=[], examples=[], deprecated=None) or None

def form(node):
    head = copy.copy(node)
    if hasattr(head, 'body'): head.body = []
    return dict(signature=ast.unparse(head).strip().removesuffix(':')[:2000], doc=doc(node))

def statements(body):
    for node in body:
        if isinstance(node, (ast.If, ast.Try)):
            if '__name__' not in ast.unparse(getattr(node, 'test', ast.Pass())): yield from statements(node.body + node.orelse)
        else: yield node

def declared(body, is_public):
    found = {}
    for node in statements(body):
        if isinstance(node, (*FUNCTIONS, ast.ClassDef)): kind, names = 'function' if isinstance(node, FUNCTIONS) else 'class', [node.name]
        elif isinstance(node, ast.ImportFrom): kind, names = 're-export', [each.asname or each.name for each in node.names]
        else: kind, names = 'const', [each.id for each in getattr(node, 'targets', [getattr(node, 'target', getattr(node, 'name', None))]) if isinstance(each, ast.Name) and not isinstance(node, ast.For)]
        for name in [name for name in names if is_public(name, kind)][:1 if kind == 're-export' else None]:
            methods = declared(node.body, lambda name, kind: kind == 'function' and (name[0] != '_' or name == '__init__')) if kind == 'class' else []
            found.setdefault(name, dict(name=name, kind=kind, line=node.lineno, forms=[], methods=methods))['forms'].append(form(node))
    return list(found.values())

def read(path):
    try:
        with open(path, 'rb') as file: source = file.read()
        compile(source, path, 'exec', dont_inherit=True)
        tree = ast.parse(source)
        lists = [node.value for node in statements(tree.body) if isinstance(node, (ast.Assign, ast.AnnAssign, ast.AugAssign)) and ast.unparse(node).startswith('__all__') and node.value]
        listed = {each.value for value in lists for each in ast.walk(value) if isinstance(each, ast.Constant)}
        is_package = os.path.basename(path) == '__init__.py'
        is_public = lambda name, kind: name in listed if listed else name[0] != '_' and (kind != 're-export' or is_package)
        return dict(intro=doc(tree), exported=declared(tree.body, is_public))
    except SyntaxError as error: return dict(problem='%s (Python %d.%d)' % (error.msg, *sys.version_info[:2]), line=error.lineno or 1)
    except Exception as error: return dict(problem='python3 failed: %r.' % error)

os.chdir(sys.argv[1])
json.dump([read(path) for path in sys.argv[2:]], sys.stdout)
`;

/**
 * Returns a result for each file. Requires Python 3.9 or newer; otherwise each result explains why the file was not
 * read.
 */
export async function readPython(
  checkout: string,
  files: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, ScannedFile | Unparsed>> {
  if (files.length === 0) return new Map();
  const none = (problem: string) => new Map(files.map((file) => [file, { problem }]));
  try {
    // -I and a separate working directory prevent the repository from shadowing a standard module or the interpreter.
    const options = { cwd: dirname(checkout), signal, headBytes: 64 * 1024 * 1024 };
    const result = await runCommand('python3', ['-I', '-c', program, checkout, ...files], options);
    if (result.exitCode !== 0 || result.truncated) return none(`python3 failed: ${result.stderr.trim().slice(-200)}`);
    return new Map((JSON.parse(result.stdout) as (ScannedFile | Unparsed)[]).map((each, at) => [files[at]!, each]));
  } catch (error) {
    if (!(error instanceof ReferenceFailure)) throw error;
    return none('python3 is not on the PATH of the agent.');
  }
}
