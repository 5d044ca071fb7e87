// Renders the types that the package exports, with their comments, for docs/reference/javascript-api.md. It relies on the layout that
// the formatter gives to declarations.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

const ENTRY = 'clients/index.ts'
const MEMBER = /^(?: {2}\/\*\*(?<comment>(?:(?!\*\/)[\s\S])*)\*\/\n)? {2}(?<member>\w.*(?:\n(?: {4}| {2}[)}]).*)*)/gm

export function typesAsMarkdown(): string {
  const entry = readFileSync(ENTRY, 'utf8')
  const own = [...entry.matchAll(/^export interface (\w+)/gm)].map(match => sectionOf(match[1]!, entry))
  const others = [...entry.matchAll(/^export (?:type )?\{([^}]+)\} from '(.+)'/gm)].flatMap(
    ([, names = '', path = '']) => {
      const source = readFileSync(join(ENTRY, '..', path), 'utf8')
      return (names.match(/\b[A-Z]\w+/g) ?? []).map(name => sectionOf(name, source))
    }
  )
  return [...own, ...others].filter(section => section !== '').join('\n\n')
}

function cell(text: string): string {
  return text
    .replace(/\n *\*? */g, ' ')
    .replaceAll('|', '\\|')
    .trim()
}

function sectionOf(name: string, source: string): string {
  const found = new RegExp(`^export interface ${name}(?: extends (.+))? \\{\\n([^]*?)^\\}`, 'm').exec(source)
  if (found === null) return aliasOf(name, source)
  const [, parent, body = ''] = found
  const rows = [...body.matchAll(MEMBER)].map(({ groups: { comment = '', member = '' } = {} }) => {
    return `| \`${cell(member.replace(/^readonly | \| undefined/g, ''))}\` | ${cell(comment)} |`
  })
  const inherited = parent === undefined ? '' : `Extends \`${parent}\`.\n\n`
  return `### ${name}\n\n${inherited}| Member | Description |\n|---|---|\n${rows.join('\n')}`
}

function aliasOf(name: string, source: string): string {
  const found = new RegExp(`^(?:/\\*\\*((?:(?!\\*/)[^])*)\\*/\\n)?export type ${name} =(.*(?:\\n .*)*)`, 'm').exec(
    source
  )
  assert.ok(found, `the declaration of ${name}`)
  const [, comment = '', type = ''] = found
  // A type that is derived from a table of the source tells a reader nothing.
  if (/typeof|Exclude</.test(type)) return ''
  const definition = ['```ts', `type ${name} =${type}`, '```'].join('\n')
  return [`### ${name}`, cell(comment), definition].filter(part => part !== '').join('\n\n')
}
