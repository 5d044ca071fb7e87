// Names that are long or that have a meaning in URLs, and what the console says about topics and settings.
import { test } from 'tap'
import type { Topic, TopicList, TopicRow } from '../../../clients/console/contract/contract.ts'
import { pathOf } from '../../../clients/console/contract/paths.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { startConsole } from './console-process.ts'
import { send } from './secured-console.ts'

const SETTINGS = ['offsets.topic.num.partitions=1', 'group.initial.rebalance.delay.ms=0']
const TOPIC = 'orders-'.padEnd(249, 'x')
const GROUPS = ['.', '..', '-', 'a/b', '../topics', '100%', '%2F', 'why?group=x', '#1', 'ä ö;+', 'g'.repeat(1000)]

async function commitAs(remote: Remote, groups: readonly string[]): Promise<void> {
  await createEach(remote, [{ name: TOPIC, partitions: 1 }])
  for (const group of groups) {
    const member = await GroupMember.open(remote, group, [TOPIC])
    await member.join()
    member.position({ topic: TOPIC, partition: 0, offset: 0 })
    await member.commit()
    await member.leave()
  }
}

test('/api serves every name, and describes topics and their settings', longOnly, async t => {
  const { address, remote } = await startConsole(t, [...SETTINGS, 'log.segment.bytes=2097152'])
  await commitAs(remote, GROUPS)
  const ask = async (method: string, path: string, body?: object) => {
    const { status, text } = await send(address, {}, `${method} /api/${path}`, body)
    return { status, data: JSON.parse(text) }
  }
  const unresolved = await send(address, { path: '/api/groups/%2E%2E' }, 'GET /')
  t.equal(JSON.parse(unresolved.text).group, '..', 'a client that does not resolve dots may put them in the path')
  for (const group of GROUPS) {
    shows(t, await ask('GET', pathOf('group', group)), { status: 200, data: { group } })
    shows(t, await ask('POST', pathOf('group', group, '/seek'), { to: 'end' }), { status: 200 })
    shows(t, await ask('DELETE', pathOf('group', group)), { status: 200 })
  }
  shows(t, await ask('GET', 'groups'), { data: { total: 0 } })

  await ask('POST', 'topics', { name: 'prices', partitions: 2, settings: { 'cleanup.policy': 'compact' } })
  for (const key of 'abc') await ask('POST', `topics/${TOPIC}/records`, { key, value: key })
  const { topics }: TopicList = (
    await eventually(
      () => ask('GET', 'topics'),
      ({ data }) => data.topics.every((each: TopicRow) => each.records !== null)
    )
  ).data
  t.strictSame(
    topics.map(({ topic, records, isCompacted }) => [topic, records, isCompacted]),
    [
      [TOPIC, 3, false],
      ['prices', 0, true]
    ]
  )
  const { settings }: Topic = (await ask('GET', 'topics/prices')).data
  shows(t, settings?.slice(0, 4), [
    { name: 'cleanup.policy', unit: null, description: /compact/ },
    { name: 'min.insync.replicas', source: 'all brokers' },
    { name: 'segment.bytes', unit: 'bytes', source: "the broker's file" },
    { source: 'default' }
  ])
})

test('the page opens and deletes groups with any name', LONG_IN_CHROMIUM, async t => {
  const { address, remote } = await startConsole(t, SETTINGS)
  const groups = ['.', '..', 'a/b%?#']
  await commitAs(remote, groups)
  const page = await openPage(t, `${address}/#/groups`)
  for (const name of groups) {
    await page.getByRole('link', { name, exact: true }).click()
    await page.getByRole('heading', { name, exact: true }).waitFor()
    await page.getByRole('button', { name: 'Delete', exact: true }).click()
    await page.getByRole('button', { name: 'Delete the group' }).click()
  }
  await t.resolves(page.getByText('There are no groups yet.').waitFor())
})
