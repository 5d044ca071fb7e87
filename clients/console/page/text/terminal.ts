// Builds the `moldau` commands that are equivalent to the actions of the page.
import { commandText, shellWord } from '../../../operations/shell-command.ts'

const DEFAULT_BOOTSTRAP = 'localhost:9092'

/** The position of the word that is the name of a topic, group, subject or user. Only the position tells a name such as
 *  `--all` from a flag. */
const NAME_AT: Readonly<Record<string, number>> = {
  produce: 1,
  consume: 1,
  replay: 1,
  topic: 2,
  group: 2,
  schema: 2,
  user: 2,
  acl: 2
}

type Part = string | number | readonly string[] | null | undefined | false

/** Builds a command line. Options without a value are left out, and lists are repeated: `--filter a --filter b`. */
export function commandLine(
  bootstrap: string,
  words: readonly (string | number)[],
  options: Record<string, Part> = {}
): string {
  const texts = words.map(String)
  const at = NAME_AT[texts[0] ?? ''] ?? texts.length
  const flags = texts.slice(at + 1)
  for (const [name, value] of Object.entries(options)) {
    if (value === null || value === undefined || value === false || value === '') continue
    for (const each of Array.isArray(value) ? value : [value]) flags.push(name, String(each))
  }
  if (bootstrap !== DEFAULT_BOOTSTRAP) flags.push('-b', bootstrap)
  return commandText(texts.slice(0, at), texts.slice(at, at + 1), flags)
}

/** An option without a value, such as --dry-run. */
export function flag(name: string, isSet: boolean | undefined): readonly string[] {
  return isSet ? [name] : []
}

export function quoted(text: string): string {
  return shellWord(text)
}
