// What drains leave behind in a cluster of four brokers with min.insync.replicas=2, as previews and findings tell it.
import { test } from 'tap'
import { layOutAnywhere } from '../../../clients/launch/processes/layout.ts'
import { beginRun } from '../../../clients/operations/balance/run-state.ts'
import type { Nodes } from '../../../clients/operations/checks/conditions.ts'
import { reasonInOutage } from '../../../clients/operations/checks/index.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { createEach, whenKnown } from '../../../clients/operations/topics.ts'
import { intolerance } from '../../../clients/operations/write-tolerance.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { over } from '../../cluster/local.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { run } from '../commands/command-process.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { send } from './secured-console.ts'

const INTOLERANT = /3 partitions with no more replicas than min\.insync\.replicas, so one stopped broker/

test('only a chosen minimum that equals the replicas is reported', t => {
  const found = (replicas: number[], value: number, isDefault = false) =>
    intolerance([{ topic: 'a', replicas }], new Map([['a', { value, isDefault }]]), 3)?.advice
  t.equal(found([1, 2], 2), "run 'moldau cluster balance --replication-factor 3'")
  t.match(found([1, 2, 3], 3), /^lower min\.insync\.replicas, or provide 4 brokers/)
  t.strictSame([found([1, 2, 3], 2), found([1, 2], 2, true), found([1], 1)], [undefined, undefined, undefined])
  t.end()
})

test('a timeout in an outage is attributed to the missing broker', t => {
  const nodes = [1, 2, 3].map(id => ({ id, isBroker: true, isReachable: id !== 2 }))
  const timeout = new MoldauError('ERR_TIMEOUT', 'broker 3: no response to ListOffsets')
  t.equal(reasonInOutage(timeout, { nodes } as unknown as Nodes), 'requests wait for broker 2')
  t.equal(reasonInOutage(timeout, { nodes: [] } as unknown as Nodes), timeout.message)
  t.end()
})

test('drains and their repair', LONG_IN_CHROMIUM, async t => {
  const set = ['min.insync.replicas=2']
  const nodes = await layOutAnywhere({ directory: temporaryDirectory(), brokers: 4, withConsole: true, set })
  const { cluster } = over(t, nodes)
  await cluster.start()
  const address = `http://localhost:${nodes[0]?.consolePort}`
  const remote = await Remote.connect({ addresses: parseAddresses(cluster.bootstrap, 'test') })
  t.teardown(() => remote.close())
  const ask = async (line: string, body?: object) => JSON.parse((await send(address, {}, line, body)).text)
  const moldau = (line: string) => run(cluster, line.split(' '))
  const hasReplicas = (holds: (replicas: string[]) => boolean) =>
    eventually(
      async () => (await topicsOf(remote, ['orders']))[0]!.partitions.map(each => each.isr.toSorted().join('')),
      holds
    )
  await eventually(
    () => remote.metadata([]),
    ({ brokers }) => brokers.length === 4
  )
  await createEach(remote, [{ name: 'orders', partitions: 3, replicas: 3 }])
  await whenKnown(remote, 'orders')
  for (const partition of [0, 1, 2]) await ask('POST /api/topics/orders/records', { partition, value: 'kept' })
  const page = await openPage(t, `${address}/#/cluster/brokers/4`)
  page.setDefaultTimeout(60_000)
  const press = (name: string | RegExp) => page.getByRole('button', { name, exact: true }).click()
  const begin = async (done: string): Promise<void> => {
    await press(/^Begin \d+ move/)
    await page.getByText(done).waitFor()
  }

  await press('Drain')
  await page.getByText('Nothing has changed yet.').waitFor()
  t.equal(await page.locator('dialog .notice.warning').count(), 0, 'a drain that keeps three replicas has no warning')
  await begin('The drain of broker 4 is done')
  await hasReplicas(all => all.every(each => each === '123'))
  t.equal((await ask('GET /api/topics/orders/records')).records.length, 3)

  shows(t, await moldau('cluster drain 3 --replication-factor 2 --measure 0s --dry-run'), { code: 0, err: INTOLERANT })
  await page.goto(`${address}/#/cluster/brokers/3`)
  await press('Drain')
  await page.getByText('set the replication factor to 2').waitFor()
  await page.getByLabel('Replication factor').fill('2')
  await press('Preview')
  await page.getByText(INTOLERANT).waitFor()
  await begin('The drain of broker 3 is done')
  await hasReplicas(all => all.every(each => each === '12'))
  t.match((await moldau('doctor')).out, INTOLERANT)
  shows(t, await moldau('cluster balance --replication-factor 3 --measure 0s'), { code: 1, err: /uncordon broker 3/ })
  await page.goto(`${address}/#/`)
  await page.getByText(INTOLERANT).waitFor()
  await page.getByRole('row', { name: /^Broker 3.*running, cordoned/ }).waitFor()

  await page.goto(`${address}/#/cluster/brokers/3`)
  await press('Uncordon')
  await press('Uncordon the broker')
  await page.getByRole('button', { name: 'Uncordon', exact: true }).waitFor({ state: 'detached' })
  await page.goto(`${address}/#/cluster`)
  await press('Balance')
  await page.getByText('Broker 4 gets no replicas, because it is cordoned').waitFor()
  await page.getByText(INTOLERANT).waitFor()
  await page.getByLabel('Replication factor').fill('3')
  await press('Preview')
  await begin('The balance is done')
  await hasReplicas(all => all.every(each => each === '123'))
  t.notMatch((await moldau('doctor')).out, /min\.insync|unfinished/)

  // This is all that a run leaves when its process ends.
  await beginRun(remote, 'ended', Number.POSITIVE_INFINITY)
  await page.goto(`${address}/#/`)
  await page.getByText('A balance or drain is unfinished').waitFor()
  t.match((await moldau('doctor')).out, /a balance or drain is unfinished/)
})
