// All released commands, flags, settings, HTTP routes, exports, alerts and log events still exist.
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

test('routes', async t => {
  const broker = await brokerIn(t, temporaryDirectory())
  const { paths } = await broker.http<{ paths: Record<string, object> }>('/api/openapi.json')
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map(method => `${method} ${path}`)
  )
  checkNames(t, 'routes', routes, ...WITH_LISTS)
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
  checkNames(t, 'log-events', namesIn('reference/log-events.md', EVENT_IN_FIRST_COLUMN), '0.5.0', '0.6.0')
})
