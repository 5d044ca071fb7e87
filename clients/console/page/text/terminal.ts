// Builds the `moldau` commands that are equivalent to the actions of the page.

const DEFAULT_BOOTSTRAP = 'localhost:9092'

type Part = string | number | readonly string[] | null | undefined | false

/** Builds a command line. Options without a value are left out, and lists are repeated: `--filter a --filter b`. */
export function commandLine(
  bootstrap: string,
  words: readonly (string | number)[],
  options: Record<string, Part> = {}
) {
  const parts = ['moldau', ...words.map(each => quoted(String(each)))]
  for (const [name, value] of Object.entries(options)) {
    if (value === null || value === undefined || value === false || value === '') continue
    for (const each of Array.isArray(value) ? value : [value]) parts.push(name, quoted(String(each)))
  }
  if (bootstrap !== DEFAULT_BOOTSTRAP) parts.push('-b', bootstrap)
  return parts.join(' ')
}

/** An option without a value, such as --dry-run. */
export function flag(name: string, isSet: boolean | undefined): readonly string[] {
  return isSet ? [name] : []
}

export function quoted(text: string): string {
  return /^[\w./:=,@+-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}
