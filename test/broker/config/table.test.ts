// The table of settings must agree with Kafka's own list in every detail. Also tests the descriptions of the settings,
// topic settings with their synonyms, and that settings files are read as by Java's Properties.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { synonymsOf } from '../../../broker/config/log-settings.ts'
import { GROUP_SYNONYMS } from '../../../broker/config/settings/resources.ts'
import type { Setting } from '../../../broker/config/settings/setting.ts'
import { SCOPES, type Scope, settingOf, settingRefusal } from '../../../broker/config/settings/table.ts'
import { readProperties } from '../../../protocol/properties.ts'
import { shows } from '../../harness/shows.ts'

const SCOPE_OF: Record<string, Scope> = {
  broker: 'broker',
  topic: 'topic',
  group: 'group',
  clientMetrics: 'client metrics',
  brokerQuota: 'broker quota'
}
/** Deliberate differences from Kafka. */
const DIFFERENT: Record<string, string> = {
  'broker|node.id': 'not required; the default is 1',
  'broker|process.roles': 'not required; the default is both roles',
  'broker|broker.heartbeat.interval.ms': 'more frequent, because the session timeout is shorter',
  'broker|broker.session.timeout.ms': 'shorter, but still twelve heartbeat intervals',
  'broker|controller.listener.names': 'not required: a single node needs no listener for its controller',
  'broker|default.replication.factor': 'a topic survives a lost disk',
  'broker|group.share.max.delivery.count.limit': 'a job may be retried for days',
  'broker|group.share.min.delivery.count.limit': 'a job may have one attempt',
  'broker|listeners': 'not dynamic yet',
  'broker|listener.security.protocol.map': 'not dynamic yet',
  'group|share.isolation.level': 'a queue must not run the jobs of aborted transactions'
}
/** Bounds that include Kafka's. */
const WIDER: Record<string, string> = {
  'broker|group.share.max.delivery.count.limit': '[5,...,32767]',
  'broker|group.share.min.delivery.count.limit': '[1,...,5]',
  'group|share.delivery.count.limit': '[1,...]'
}

function kafkaRows(): {
  name: string
  scope: Scope
  type: string
  text: string
  limits: string
  rest: string
  internal: boolean
}[] {
  return readFileSync('test/golden/settings.txt', 'utf8')
    .split('\n')
    .filter(line => line !== '' && !line.startsWith('#'))
    .map(line => {
      const [scope, name, type, text, limits, rest, internal] = line.split('|') as [
        string,
        string,
        string,
        string,
        string,
        string,
        string
      ]
      return { scope: SCOPE_OF[scope]!, name, type, text, limits, rest, internal: internal === 'internal' }
    })
}

function takes(setting: Setting, text: string): boolean {
  try {
    setting.read(text)
    return true
  } catch {
    return false
  }
}

/** Tries values at and just outside Kafka's limits. Returns the values that are wrongly accepted or refused. */
function edgesWrong(setting: Setting, limits: string): string[] {
  const wrong: string[] = []
  const expect = (text: string, good: boolean) => {
    if (takes(setting, text) !== good) wrong.push(`${text} ${good ? 'refused' : 'taken'}`)
  }
  const range = /^\[(-?[\d.]+),\.\.\.(?:,(-?[\d.]+))?\](?: or (-?\d+))?$/.exec(limits)
  const words = /^(?:\(case insensitive\) )?\[([A-Za-z_, \d-]+)\]$/.exec(limits)
  if (range) {
    expect(range[1]!, true)
    if (range[3] === undefined) expect(String(Number(range[1]) - 1), false)
    else
      for (const [text, good] of [
        [range[3], true],
        ['0', false],
        ['-2', false]
      ] as const)
        expect(text, good)
    if (range[2] !== undefined)
      for (const [text, good] of [
        [range[2], true],
        [String(Number(range[2]) + 1), false]
      ] as const)
        expect(text, good)
  }
  if (words) {
    for (const word of words[1]!.split(', ')) expect(word, true)
    expect('xyzzy', false)
  }
  return wrong
}

test('the table has every setting of Kafka with its type, default, bounds, and update mode', async t => {
  const rows = kafkaRows()
  t.equal(rows.length, 450)
  const wrong: string[] = []
  for (const row of rows) {
    const setting = settingOf(row.scope, row.name)
    const id = `${row.scope}|${row.name}`
    if (setting === undefined) {
      wrong.push(`${id}: missing`)
      continue
    }
    if (setting.type !== row.type) wrong.push(`${id}: type ${setting.type}, Kafka ${row.type}`)
    if (setting.internal !== row.internal) wrong.push(`${id}: internal`)
    wrong.push(...edgesWrong(setting, WIDER[id] ?? row.limits).map(each => `${id}: ${each}`))
    if (DIFFERENT[id] !== undefined) continue
    if ((setting.defaultText ?? '-') !== row.text)
      wrong.push(`${id}: default ${setting.defaultText}, Kafka ${row.text}`)
    if (row.scope === 'broker' && setting.update !== row.rest)
      wrong.push(`${id}: update ${setting.update}, Kafka ${row.rest}`)
    if (row.scope === 'topic' && (synonymsOf(row.name)[0]?.[0] ?? '') !== row.rest) wrong.push(`${id}: synonym`)
    if (row.scope === 'group' && (GROUP_SYNONYMS[row.name] ?? '') !== row.rest) wrong.push(`${id}: synonym`)
  }
  t.strictSame(wrong, [])
  // Kafka has no default for some settings (`!` in its list), because they must be set. This broker has defaults for
  // them.
  const ours = rows.filter(
    row => row.scope === 'broker' && (settingOf('broker', row.name)?.defaultText ?? '-') !== row.text
  )
  t.equal(ours.length, 8)
  t.strictSame(
    ours
      .filter(
        ({ name }) =>
          !/ (Kafka's default is .+;|Kafka always requires this setting\.) .+\.$/.test(
            settingOf('broker', name)?.doc ?? ''
          )
      )
      .map(({ name }) => name),
    [],
    "the description of each default that differs from Kafka's gives Kafka's default or the reason"
  )
  const theirs = new Set(rows.map(each => `${each.scope}|${each.name}`))
  const all = Object.entries(SCOPES).flatMap(([scope, settings]) => Object.keys(settings).map(key => `${scope}|${key}`))
  t.strictSame(
    all.filter(id => !theirs.has(id) && !/\|moldau\.|^topic\|(confluent|redpanda)\./.test(id)),
    // Kafka's authorizer reads these two settings itself.
    ['broker|super.users', 'broker|allow.everyone.if.no.acl.found'],
    'every setting that Kafka does not have begins with moldau., or has the name that Confluent or Redpanda gave it'
  )
})

test('every setting has documentation and a default that can be parsed', async t => {
  const wrong: string[] = []
  for (const [scope, settings] of Object.entries(SCOPES)) {
    for (const [key, setting] of Object.entries(settings)) {
      if (setting.defaultText !== null && !takes(setting, setting.defaultText)) wrong.push(`${scope} ${key}: default`)
      if (!/^[A-Z/].{8,}\.$/s.test(setting.doc)) wrong.push(`${scope} ${key}: doc`)
    }
  }
  t.strictSame(wrong, [])
})

test("an unset topic setting inherits the broker's value in the topic's unit, or else the default", async t => {
  const topic = (overrides: Record<string, string>, ...set: string[]) =>
    loadConfig({ set }).config.logConfig(new Map(Object.entries(overrides)))
  t.equal(topic({}).retentionMs, 604800000)
  t.equal(topic({}, 'log.retention.hours=2').retentionMs, 7200000)
  t.equal(topic({}, 'log.retention.hours=2', 'log.retention.minutes=3').retentionMs, 180000)
  t.equal(topic({}, 'log.retention.hours=2', 'log.retention.minutes=3', 'log.retention.ms=4').retentionMs, 4)
  t.equal(topic({ 'retention.ms': '5' }, 'log.retention.ms=4').retentionMs, 5)
  t.equal(topic({}, 'log.retention.hours=-1').retentionMs, -1, '-1 hours is -1 ms: no limit')
  t.equal(topic({}, 'log.roll.hours=1').segmentMs, 3600000)
  t.equal(topic({}, 'log.roll.hours=1', 'log.roll.ms=9').segmentMs, 9)
  t.equal(topic({}, 'log.roll.jitter.hours=1').segmentJitterMs, 3600000)
  t.equal(topic({}, 'log.flush.scheduler.interval.ms=100').flushMs, 100)
  t.equal(topic({}).flushMs, Infinity)
  t.equal(topic({ 'internal.segment.bytes': '100' }).segmentBytes, 100)
  shows(t, topic({ 'cleanup.policy': 'compact' }), { compacts: true, deletes: false })
  shows(t, topic({ 'cleanup.policy': 'delete,compact' }), { compacts: true, deletes: true })
  shows(
    t,
    topic({ 'cleanup.policy': '' }),
    { compacts: false, deletes: false },
    'KIP-1161: an empty policy neither compacts nor deletes'
  )
  t.equal(topic({}, 'message.max.bytes=77').maxMessageBytes, 77)
  t.equal(topic({ 'unclean.leader.election.enable': 'true' }).uncleanLeaderElectionEnable, true)
})

test('invalid topic settings are reported together in one line', async t => {
  const { config } = loadConfig()
  const complaint = (key: string, text: string) => config.topicRefusal(new Map([[key, text]]))
  t.equal(complaint('retention.ms', '1'), null)
  t.match(complaint('retention.ms', '-2'), /retention\.ms=-2: too small; expected a long of at least -1/)
  t.match(complaint('retension.ms', '1'), /unknown topic setting retension\.ms; did you mean retention\.ms\?/)
  t.match(complaint('segment.bytes', '1048575'), /too small/)
  t.match(complaint('leader.replication.throttled.replicas', '1-2'), /expected partition:broker/)
  t.equal(complaint('leader.replication.throttled.replicas', '0:1,1:2'), null)
  const lags = new Map([
    ['min.compaction.lag.ms', '10'],
    ['max.compaction.lag.ms', '5']
  ])
  t.match(config.topicRefusal(lags), /must not be above max\.compaction\.lag\.ms/)
  t.match(settingRefusal('group', 'share.auto.offset.reset', 'by_duration:1h'), /expected latest, earliest/)
  t.equal(settingRefusal('group', 'share.auto.offset.reset', 'by_duration:P1DT2H3.5S'), null)
})

test('properties files are parsed as in Java', async t => {
  const read = (text: string) => readProperties(text, 'f').map(({ key, value, line }) => [key, value, line])
  t.strictSame(read('a=1\r\n  b : 2\n\n# c\n! d\ne f g\nh\ni=\n'), [
    ['a', '1', 1],
    ['b', '2', 2],
    ['e', 'f g', 6],
    ['h', '', 7],
    ['i', '', 8]
  ])
  t.strictSame(read('a=1,\\\n   2,\\\n   3\nb=x\\\\\nc=\\'), [
    ['a', '1,2,3', 1],
    ['b', 'x\\', 4],
    ['c', '', 5]
  ])
  t.strictSame(read('k\\=\\:\\ x = a=b:c \\u0041\\t\\z'), [['k=: x', 'a=b:c A\tz', 1]])
  t.strictSame(read('\uFEFFa==1'), [['a', '=1', 1]])
  t.throws(() => read('x\na=\\u12'), { code: 'ERR_CONFIG', message: /^f:2: \\u must be followed/ })
})
