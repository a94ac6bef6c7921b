/** The sorted paths of the regular files in a tarball, which are all that npm installs. */
export function tarEntries(file: string): string[] {
  const paths: string[] = [];
  const onEntry = ({ type, path }: { type: string; path: string }) => type === 'File' && paths.push(path);
  require('tar').listSync({ file, onEntry });
  return paths.sort();
}
