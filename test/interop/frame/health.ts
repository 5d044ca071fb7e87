// The check at the end of a suite: `moldau doctor` has no warning, and no rule of docs/alerts.yml would fire if the
// cluster stayed as it is.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Network } from '../../../broker/net/network.ts'
import { examine } from '../../../clients/operations/checks/index.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { alterSettings, ofGroup } from '../../../clients/operations/requests/configs.ts'
import { listedGroups } from '../../../clients/operations/requests/groups.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { run, which } from '../../../scripts/kafka/process.ts'
import { eventually } from '../../harness/waiting.ts'
import { missingTool } from '../../missing-tools.ts'
import { repository } from './cache.ts'
import type { Checks, Target } from './suite.ts'

export interface Monitored {
  readonly bootstrap: string
  /** The HTTP listeners of the nodes. Without them, only `doctor` runs. */
  readonly httpAddresses: readonly string[]
  readonly network?: Network | undefined
}

const RULES = join(repository, 'docs/alerts.yml')
/** Longer than the `for` of every rule. */
const MINUTES = 20
const PATIENCE_MS = 10_000
/** A node that the last check has restarted may still be catching up. */
const SETTLING = { limitMs: 12_000, pauseMs: 2000 }

export async function checkHealth(cluster: Monitored, scratch: string, checks: Checks): Promise<void> {
  await checks.check('doctor has no warning', () => expectNoWarning(cluster))
  if (cluster.httpAddresses.length === 0) return
  if (which('promtool') === undefined) return checks.skip('no alert fires', missingTool('promtool'))
  await checks.check('no alert fires', () => expectNone(() => firingAlerts(cluster.httpAddresses, scratch)))
}

/** For a cluster that exists only within one check. */
export function expectNoWarning(cluster: Monitored): Promise<void> {
  return expectNone(() => warningsOf(cluster))
}

/** For groups that a check puts into trouble on purpose. The rest of the cluster is still checked. */
export async function excuseGroups(target: Pick<Target, 'kind' | 'bootstrap'>, ...groups: string[]): Promise<void> {
  if (target.kind !== 'moldau') return
  await withRemote(target, remote => excuseGroupsAt(remote, groups))
}

export async function excuseGroupsAt(remote: Remote, groups: readonly string[]): Promise<void> {
  const excuse = [{ name: 'moldau.alerts.enable', value: 'false' }]
  await Promise.all(groups.map(each => alterSettings(remote, ofGroup(each), excuse, [])))
}

/** For tests of other projects, which choose random names for such groups. */
export async function excuseAllGroups(target: Pick<Target, 'kind' | 'bootstrap'>): Promise<void> {
  if (target.kind !== 'moldau') return
  const groups = await withRemote(target, listedGroups)
  await excuseGroups(target, ...groups.map(each => each.group))
}

async function expectNone(ask: () => Promise<string[]>): Promise<void> {
  let found: string[] = []
  const isSilent = async (): Promise<boolean> => {
    found = await ask()
    return found.length === 0
  }
  await eventually(isSilent, Boolean, SETTLING).catch(error => assert.fail(found.join('\n') || error))
}

export async function withRemote<T>(
  cluster: Omit<Monitored, 'httpAddresses'>,
  use: (remote: Remote) => Promise<T>
): Promise<T> {
  const { bootstrap, network } = cluster
  const remote = await Remote.connect({
    addresses: parseAddresses(bootstrap, 'bootstrap'),
    ...(network && { network })
  })
  return await use(remote).finally(() => remote.close())
}

async function warningsOf(cluster: Monitored): Promise<string[]> {
  const findings = await withRemote(cluster, remote => examine(remote, PATIENCE_MS))
  // The free space belongs to the machine, and its forecast extrapolates the burst of a test to a month.
  return findings
    .filter(each => each.level !== 'ok' && each.check !== 'disks')
    .map(each => `${each.level}: ${each.text}`)
}

/** Returns promtool's report if an alert fires. */
async function firingAlerts(httpAddresses: readonly string[], scratch: string): Promise<string[]> {
  const used = new Set(readFileSync(RULES, 'utf8').match(/\w+/g))
  const series = await Promise.all(httpAddresses.map(each => seriesOf(each, used)))
  const firing = { expr: 'max_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: `${MINUTES}m`, exp_samples: [] }
  const tests = [{ interval: '1m', input_series: series.flat(), promql_expr_test: [firing] }]
  const file = join(scratch, 'health.yml')
  writeFileSync(file, JSON.stringify({ rule_files: [RULES], evaluation_interval: '1m', tests }))
  const { code, stdout, stderr } = await run('promtool', ['test', 'rules', file])
  return code === 0 ? [] : [stdout + stderr]
}

async function seriesOf(address: string, used: ReadonlySet<string>): Promise<object[]> {
  const response = await fetch(`http://${address}/metrics`)
  assert.equal(response.status, 200)
  const samples = `up 1\n${await response.text()}`.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)
  return [...samples].flatMap(([, name = '', labels = '', value = '']) => {
    if (!used.has(name)) return []
    return { series: `${name}{job="moldau",instance="${address}",${labels}}`, values: valuesOf(name, value) }
  })
}

/** Counters rise in the first minute. The clock of promtool begins at 0, and its last minute stands for the present. */
function valuesOf(name: string, value: string): string {
  const isTime = name.endsWith('_timestamp_seconds') && Number(value) !== 0
  const held = isTime ? Number(value) - Date.now() / 1000 + 60 * MINUTES : value
  return [name.endsWith('_total') ? 0 : held, ...Array(MINUTES).fill(held)].join(' ')
}
