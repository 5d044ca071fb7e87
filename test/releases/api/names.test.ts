// All released commands, flags, settings, HTTP routes and their inputs, exports, alerts and log events still exist.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { PROJECT, temporaryDirectory } from '../../harness/directories.ts'
import { brokerIn } from '../broker.ts'
import { imported, required } from '../package.ts'
import { ALL_RELEASES } from '../released-files.ts'
import { Shell } from '../shell.ts'
import { commandsAndFlags } from './help.ts'
import { checkNames } from './name-lists.ts'
import { type Schema, valueNames } from './schema-names.ts'

interface Operation {
  readonly parameters?: readonly { readonly name: string; readonly in: string }[]
  readonly requestBody?: { readonly content: Readonly<Record<string, { readonly schema: Schema }>> }
}

const WITH_LISTS = ALL_RELEASES.filter(release => release !== '0.1.0')
const EVENT_IN_FIRST_COLUMN = /(?<=^\| [^|\n]*`)[a-z][\w-]*(?=`)/gm
const shell = new Shell(temporaryDirectory())

test('commands and flags', async t => {
  checkNames(t, 'commands', await commandsAndFlags(shell), ...WITH_LISTS)
})

test('settings', async t => {
  const settings: { name?: string; key: string }[] = JSON.parse(await shell.ok('config --json'))
  const names = settings.map(each => each.name ?? each.key)
  checkNames(t, 'settings', names, ...WITH_LISTS)
})

test('routes, their query parameters and the fields of their requests', async t => {
  const broker = await brokerIn(t, temporaryDirectory())
  const document = await broker.http<{ paths: Record<string, Record<string, Operation>> }>('/api/openapi.json')
  const routes: string[] = []
  const inputs: string[] = []
  for (const [path, methods] of Object.entries(document.paths)) {
    for (const [method, { parameters = [], requestBody }] of Object.entries(methods)) {
      const route = `${method} ${path}`
      routes.push(route)
      inputs.push(...parameters.filter(each => each.in === 'query').map(each => `${route} ?${each.name}`))
      inputs.push(...valueNames(requestBody?.content['application/json']?.schema ?? {}, document, `${route} `))
    }
  }
  checkNames(t, 'routes', routes, ...WITH_LISTS)
  checkNames(t, 'inputs', inputs, '0.8.0')
})

test('exports', async t => {
  const names = Object.keys(await imported('moldau'))
  for (const entry of ['moldau/kafkajs', 'moldau/queue'] as const) {
    const inBothForms = Object.keys(await imported(entry)).filter(name => name in required(entry))
    names.push(...inBothForms.map(name => `${entry} ${name}`))
  }
  checkNames(t, 'exports', names, '0.2.0', '0.4.0')
})

test('alerts and log events', async t => {
  const namesIn = (file: string, pattern: RegExp) =>
    readFileSync(join(PROJECT, 'docs', file), 'utf8').match(pattern) ?? []
  checkNames(t, 'alerts', namesIn('alerts.yml', /(?<=alert: )\w+/g), '0.5.0', '0.6.0', '0.7.0')
  checkNames(t, 'log-events', namesIn('reference/log-events.md', EVENT_IN_FIRST_COLUMN), '0.5.0', '0.6.0', '0.8.0')
})
