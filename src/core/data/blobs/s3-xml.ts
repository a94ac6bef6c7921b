// Reads the XML responses of S3 and STS.

/** The content of each element with this name. Sufficient for these responses, whose elements do not nest in themselves. */
export function elementsOf(xml: string, name: string): string[] {
  return [...xml.matchAll(new RegExp(`<${name}>(.*?)</${name}>`, 'gs'))].map((match) => match[1]!);
}
