// Generates the tables of protocol/EXTENSIONS.md from the definitions and their comments.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { type Call, COMMANDS, REPORTS, STEPS } from '../../protocol/calls/calls.ts'
import type { Api, Field, Fields, Message } from '../../protocol/schema.ts'
import * as states from '../../replication/metadata/feature-state.ts'
import { projectFiles } from '../harness/project.ts'
import { checkGenerated, markdownTable } from './generated.ts'

const PAGE = 'protocol/EXTENSIONS.md'
const FIRST_PRIVATE_TAG = 1000
const FIRST_PRIVATE_KEY = 10_000

type Row = readonly (string | number)[]

interface Definition {
  readonly path: string
  readonly name: string
  readonly value: Api | Message
}

/** Searches the folder, so that a message cannot be missed because no list has it. */
async function definitions(): Promise<Definition[]> {
  const found: Definition[] = []
  for (const path of projectFiles('protocol').sort()) {
    if (!path.endsWith('.ts') || !/\b(api|message)\(\{/.test(readFileSync(path, 'utf8'))) continue
    const exported: Record<string, Api | Message> = await import(`../../${path}`)
    for (const [name, value] of Object.entries(exported)) {
      if (value.versions !== undefined) found.push({ path, name, value })
    }
  }
  return found
}

function commentOf(path: string, name: string): string {
  const pattern = new RegExp(`/\\*\\*((?:(?!\\*/).)+)\\*/\\s+(?:export const ${name} =|${name}: \\{)`, 's')
  const comment = readFileSync(path, 'utf8').match(pattern)?.[1]
  if (comment === undefined) throw new Error(`${name} in ${path} needs a comment`)
  return comment.replace(/\s*\n\s*\*\s*/g, ' ').trim()
}

const labelOf = (name: string, { shape }: Field): string => `\`${name}\` (${shape.tagNumber})`

function callRows(kind: string, calls: Readonly<Record<string, Call>>): Row[] {
  return Object.entries(calls).map(([field, { name, argument }]) => [
    name,
    kind,
    labelOf(field, argument),
    commentOf('protocol/calls/calls.ts', field)
  ])
}

function keyRows({ path, name, value }: Definition): Row[] {
  return 'key' in value && value.key >= FIRST_PRIVATE_KEY ? [[value.key, value.name, commentOf(path, name)]] : []
}

function resourceRows(): Row[] {
  return Object.entries(states).flatMap(([name, state]) =>
    state instanceof states.FeatureState
      ? [[state.resourceType, commentOf('replication/metadata/feature-state.ts', name)]]
      : []
  )
}

/** One row for each structure that has private tags. */
function fieldRows(message: string, fields: Fields, path: readonly string[] = [], isInPrivate = false): Row[] {
  const isPrivate = ({ shape }: Field): boolean => shape.tagNumber >= (isInPrivate ? 0 : FIRST_PRIVATE_TAG)
  const labels = Object.entries(fields)
    .filter(([, field]) => isPrivate(field))
    .sort(([, one], [, other]) => one.shape.tagNumber - other.shape.tagNumber)
    .map(([name, field]) => labelOf(name, field))
  const inner = Object.entries(fields).flatMap(([name, field]) => {
    const { shape } = field.shape.element ?? field
    return fieldRows(message, shape.fields ?? {}, [...path, name], isInPrivate || isPrivate(field))
  })
  const place = path.length === 0 ? message : `${message}, in \`${path.join('.')}\``
  return labels.length === 0 ? inner : [[place, labels.join(', ')], ...inner]
}

function table(head: readonly string[], rows: readonly Row[]): string {
  return markdownTable(
    head,
    rows.map(row => row.map(String))
  )
}

const byNumber = (one: Row, other: Row): number => Number(one[0]) - Number(other[0])

test('the page of extensions lists all private calls, API keys, resource types and tagged fields', async t => {
  const all = await definitions()
  const messages = all.flatMap(({ value }) => ('key' in value ? [value.request, value.response] : value))
  const calls = [...callRows('command', COMMANDS), ...callRows('report', REPORTS), ...callRows('step', STEPS)]
  const fields = messages.flatMap(each => fieldRows(each.name, each.fields))
  const tables = {
    calls: table(['Call', 'Kind', 'Field (tag)', 'Description'], calls),
    keys: table(['Key', 'Name', 'Description'], all.flatMap(keyRows).sort(byNumber)),
    resources: table(['Type', 'Contents'], resourceRows().sort(byNumber)),
    fields: table(['Message or record', 'Fields (tags)'], fields)
  }
  for (const [mark, expected] of Object.entries(tables)) checkGenerated(t, PAGE, mark, expected)
})
