// Compares the documentation with the code. `UPDATE=1` writes the generated tables.
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'tap'
import { HANDLERS } from '../../broker/handlers/index.ts'
import { permissionsAsMarkdown } from '../../broker/handlers/permissions-markdown.ts'
import { summaryOf } from '../../scripts/bench/publish/summary.ts'
import { withMarkedText } from '../../scripts/marked-text.ts'
import { projectFiles } from '../harness/project.ts'
import { blocksOf, commandsOf, pages } from '../interop/manual/blocks.ts'
import { RUN_ELSEWHERE, SCENES } from '../interop/manual/scenes.ts'
import { checkGenerated, markdownTable } from './generated.ts'
import { definedEvents, eventsAsMarkdown, eventsIn } from './log-events.ts'
import { typesAsMarkdown } from './type-tables.ts'

const COMPATIBILITY = 'docs/reference/kafka-compatibility.md'
const LOG_EVENTS = 'docs/reference/log-events.md'

function sources(...folders: string[]): string[] {
  return folders.flatMap(folder => projectFiles(folder)).filter(path => path.endsWith('.ts'))
}

test('the documented table of APIs equals the list in the ApiVersions response', t => {
  const apis = HANDLERS.map(({ api }) => api).sort((one, other) => one.key - other.key)
  const byListeners = Map.groupBy(apis, api => api.listeners.join(', '))
  const rows = Array.from(byListeners, ([listeners, each]) => [listeners, each.map(api => api.name).join(', ')])
  checkGenerated(t, COMPATIBILITY, 'apis', markdownTable(['Listeners', 'APIs'], rows))
  t.end()
})

test('the documented permissions equal the table that the broker enforces', t => {
  checkGenerated(t, 'docs/reference/permissions.md', 'rights', permissionsAsMarkdown().trim())
  t.end()
})

test('the reference of the JavaScript API has the declared types', t => {
  checkGenerated(t, 'docs/reference/javascript-api.md', 'types', typesAsMarkdown())
  t.end()
})

test('the reference has the defined log events', t => {
  checkGenerated(t, LOG_EVENTS, 'events', eventsAsMarkdown())
  t.end()
})

test('the defined log events are those that the code logs', t => {
  const events = sources(
    'broker',
    'storage',
    'clients/console',
    'clients/launch/machine',
    'clients/launch/in-process'
  ).flatMap(path => eventsIn(readFileSync(path, 'utf8')))
  const names = [...new Set(events.filter(each => !each.isDebug).map(each => each.name))]
  t.ok(names.length > 50, `${names.length} events`)
  t.strictSame(
    definedEvents()
      .flatMap(row => row.names)
      .sort(),
    names.sort()
  )
  t.end()
})

test('the log event scanner finds event names in source code', t => {
  const source = `
    log.info({ brokerId }, isFenced ? 'broker-fenced' : 'broker-unfenced')
    this.#o.log.warn({ ...{ a: f(1, 2) }, why: 'text' }, 'start-waits')
    onEvent('warn', 'log-deleted', { directory })
    logger.debug({ err }, 'fetch-failed')
    t.equal(log.level, 'info')`
  t.strictSame(
    eventsIn(source).map(each => `${each.name}${each.isDebug ? ' debug' : ''}`),
    ['broker-fenced', 'broker-unfenced', 'start-waits', 'log-deleted', 'fetch-failed debug']
  )
  t.end()
})

test('the chart has the version of the package, and the alert rules of the documentation', t => {
  const { version } = JSON.parse(readFileSync('package.json', 'utf8'))
  const versions = readFileSync('chart/Chart.yaml', 'utf8').match(/(?<=^(version|appVersion): )\S+/gm) ?? []
  t.strictSame([...versions], [version, version])
  // Helm reads no file outside of the chart.
  const rules = readFileSync('docs/alerts.yml', 'utf8')
  const copy = 'chart/files/alerts.yml'
  if (process.env.UPDATE === '1') writeFileSync(copy, rules)
  t.ok(readFileSync(copy, 'utf8') === rules, `${copy} is current; UPDATE=1 writes it`)
  t.end()
})

test('the suite `manual` has a scene for each page with commands', t => {
  const withCommands = pages().filter(page => blocksOf(page).flatMap(commandsOf).length > 0)
  t.strictSame(
    withCommands.filter(page => !(page in SCENES || page in RUN_ELSEWHERE)),
    []
  )
  t.end()
})

test('the headline figures of the README are those of the page on performance', t => {
  const readme = readFileSync('README.md', 'utf8')
  t.equal(readme, withMarkedText(readme, 'summary', summaryOf(readFileSync('docs/reference/performance.md', 'utf8'))))
  t.end()
})
