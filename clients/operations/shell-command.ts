// Writes commands that people copy into a shell, for messages and for the console. Runs in the browser too.
import { hasControl } from '../../protocol/control-characters.ts'

const PLATFORM = (globalThis as { process?: { platform: string } }).process?.platform ?? 'browser'

/** Quotes a text for a shell if necessary. On Windows, double quotes are the only quotes that cmd.exe, PowerShell and
 *  Git Bash all understand. */
export function shellWord(text: string, platform: string = PLATFORM): string {
  if (platform === 'win32') {
    // Backslashes are special only before a quotation mark.
    return /^[\w./:=+-]+$/.test(text) ? text : `"${text.replace(/\\+(?="|$)/g, '$&$&').replaceAll('"', '\\"')}"`
  }
  // zsh replaces a word that begins with = by the path of a program.
  if (/^(?!=)[\w./:=,@+-]+$/.test(text)) return text
  // A terminal would act on a pasted control character, even between quotes.
  if (hasControl(text)) return `$'${Array.from(text, escaped).join('')}'`
  return `'${text.replaceAll("'", "'\\''")}'`
}

function escaped(character: string): string {
  if (!hasControl(character)) return character.replace(/['\\]/, '\\$&')
  return Array.from(new TextEncoder().encode(character), byte => `\\${byte.toString(8).padStart(3, '0')}`).join('')
}

/** Writes `moldau WORDS NAMES FLAGS`. If a name looks like a flag, the names go to the end, after `--`. */
export function commandText(words: readonly string[], names: readonly string[], flags: readonly string[] = []): string {
  const rest = names.some(each => each.startsWith('-')) ? [...flags, '--', ...names] : [...names, ...flags]
  return ['moldau', ...words, ...rest].map(each => shellWord(each)).join(' ')
}
