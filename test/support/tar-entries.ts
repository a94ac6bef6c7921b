/** The sorted paths of the regular files in a tarball, which are all that npm installs. */
export function tarEntries(file: string): string[] {
  const paths: string[] = [];
  const onReadEntry = ({ type, path }: { type: string; path: string }) => type === 'File' && paths.push(path);
  require('tar').list({ file, sync: true, onReadEntry });
  return paths.sort();
}
