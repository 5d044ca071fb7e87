// Tests what /api and /metrics return on a broker with ACLs, to callers with no login, no permissions or few permissions.
import { type Test, test } from 'tap'
import { Value } from 'typebox/value'
import { clientNetwork } from '../../../broker/security/client-network.ts'
import * as contract from '../../../clients/console/contract/contract.ts'
import * as groupContract from '../../../clients/console/contract/groups.ts'
import * as securityContract from '../../../clients/console/contract/security.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { ADMIN, allow, startSecured } from './secured-console.ts'

type Secured = Awaited<ReturnType<typeof startSecured>>

const ACL = { ...allow('secret-user', 'READ', 'TOPIC', 'secret-topic'), host: '10.0.0.1' }
const NAMES = {
  topic: 'secret-topic',
  group: 'secret-group',
  user: 'secret-user',
  subject: 'secret-topic-value',
  version: '1',
  from: '1',
  to: '1',
  broker: '1',
  partition: '0',
  offset: '0'
}
const REPLAY = { topic: 'secret-topic', into: 'secret-copy', from: 'start', create: true }
/** Valid input for each route that requires input. If such a route has no entry here, it responds with 400 and the test
 *  fails. */
const INPUTS: Readonly<Record<string, { body?: object; query?: Record<string, string> }>> = {
  'POST /api/deleted-topics/{topic}/undelete': { body: {} },
  'POST /api/topics': { body: { name: 'new' } },
  'PATCH /api/topics/{topic}': { body: { partitions: 3, settings: { 'retention.ms': '1h' } } },
  'POST /api/topics/{topic}/records': { body: { value: 'new' } },
  'POST /api/topics/{topic}/partitions/{partition}/records/{offset}/copy': { body: {} },
  'POST /api/subjects/{subject}/check': { body: { schema: '"long"' } },
  'POST /api/subjects/{subject}/versions': { body: { schema: '"long"' } },
  'PATCH /api/subjects/{subject}': { body: { compatibility: 'NONE' } },
  'POST /api/groups/{group}/seek': { body: { to: 'end' } },
  'PATCH /api/groups/{group}': { body: { deadLetterTopic: '' } },
  'POST /api/groups/{group}/redrive': { body: {} },
  'POST /api/groups/{group}/dismiss': { body: {} },
  'POST /api/groups/{group}/retry': { body: { topic: 'orders', partition: 0, offset: 0 } },
  'POST /api/replays': { body: REPLAY },
  'PATCH /api/brokers/{broker}': { body: { settings: { 'log.retention.ms': '1h' } } },
  'POST /api/moves/preview': { body: {} },
  'POST /api/moves': { body: { preview: 'any' } },
  'POST /api/users': { body: { name: 'new' } },
  'PATCH /api/users/{user}': { body: {} },
  'POST /api/acls': { body: { acls: [allow('nobody', 'ALL', 'CLUSTER')] } },
  'DELETE /api/acls': { query: ACL },
  'GET /api/acls/check': { query: ACL },
  'PATCH /api/quotas': { body: { entity: { user: 'new' }, limits: { producer_byte_rate: 1 } } }
}
/** The status that a user without permissions gets from these routes. All other routes must respond with 403. */
const STATUSES: Readonly<Record<string, number>> = {
  'GET /api/deleted-topics': 200,
  'GET /api/overview': 200,
  'GET /api/nodes': 200,
  'GET /api/topics': 200,
  'GET /api/subjects': 200,
  'GET /api/groups': 200,
  'GET /api/replays': 200,
  'GET /api/replays/{id}': 404,
  'DELETE /api/replays/{id}': 404
}

async function fill({ ask, addAcls, bootstrap, authority }: Secured): Promise<void> {
  for (const name of ['secret-topic', 'orders']) {
    await ask(ADMIN, 'POST /api/topics', { name, partitions: 1 })
    await ask(ADMIN, `POST /subjects/${name}-value/versions`, { schema: '"int"' })
    for (const key of 'ab') await ask(ADMIN, `POST /api/topics/${name}/records`, { key, value: `${name} value` })
  }
  await addAcls(ACL)
  await ask(ADMIN, 'PATCH /api/quotas', { entity: { user: 'secret-user' }, limits: { producer_byte_rate: '5MB' } })
  const properties = {
    'security.protocol': 'SASL_SSL',
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.certificates': authority.certificate,
    'sasl.mechanism': 'SCRAM-SHA-512',
    'sasl.jaas.config':
      'org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="admin-password";'
  }
  const network = await clientNetwork(new Map(Object.entries(properties)))
  const remote = await Remote.connect({ addresses: parseAddresses(bootstrap, 'test'), network })
  for (const group of ['secret-group', 'billing']) {
    const member = await GroupMember.open(remote, group, ['secret-topic', 'orders'])
    await member.join()
    for (const topic of ['secret-topic', 'orders']) member.position({ topic, partition: 0, offset: 1 })
    await member.commit()
    await member.leave()
  }
  remote.close()
}

/** Everything that a route can change, read without the caches of the console. */
async function stateOf({ ask }: Secured): Promise<unknown> {
  const read = async (path: string): Promise<string> => (await ask(ADMIN, `GET ${path}`)).text
  return [
    (await read('/metrics')).match(/^(kafka_log_log_logendoffset|kafka_consumergroup_current_offset).*/gm),
    JSON.parse(await read('/api/topics/secret-topic')).settings,
    await Promise.all(['/api/users', '/api/acls', '/api/quotas', '/api/subjects/secret-topic-value'].map(read))
  ]
}

async function subjects(t: Test, { ask, addUser, addAcls }: Secured): Promise<void> {
  const reader = await addUser('schema-reader')
  await addAcls(allow('schema-reader', 'DESCRIBE', 'TOPIC', 'orders'))
  shows(t, JSON.parse((await ask(reader, 'GET /api/subjects')).text), {
    total: 1,
    subjects: [{ subject: 'orders-value' }]
  })
  t.notMatch((await ask(reader, 'GET /api/topics/orders/subjects')).text, /secret|error/)
  const change = await ask(reader, 'PATCH /api/subjects/orders-value', { compatibility: 'NONE' })
  shows(t, change, { status: 403, text: /AlterConfigs on topic orders/ })
  const draft = { schema: '"long"' }
  shows(t, await ask(reader, 'POST /api/subjects/orders-value/check', draft), { status: 200 })
  shows(t, await ask(reader, 'POST /api/subjects/orders-value/versions', draft), {
    status: 403,
    text: /Write on topic orders/
  })
  const references = [{ name: 'Other', subject: 'secret-topic-value' }]
  shows(t, await ask(reader, 'POST /api/subjects/orders-value/check', { ...draft, references }), { status: 403 })
  for (const operation of ['READ', 'WRITE'] as const) {
    const user = await addUser(`only-${operation}`)
    await addAcls(allow(`only-${operation}`, operation, 'TOPIC', 'orders'))
    shows(
      t,
      await ask(user, 'POST /api/topics/orders/partitions/0/records/0/copy', {}),
      { status: 403 },
      'a copy needs both rights'
    )
    shows(t, await ask(user, 'POST /api/subjects/orders-key/versions', draft), {
      status: operation === 'WRITE' ? 200 : 403
    })
  }
}

async function everyRoute(t: Test, secured: Secured): Promise<void> {
  const { ask, addUser } = secured
  const nobody = await addUser('nobody')
  const other = await addUser('secret-user')
  const { id } = JSON.parse((await ask(ADMIN, 'POST /api/replays', REPLAY)).text)
  await eventually(
    () => ask(ADMIN, `GET /api/replays/${id}`),
    ({ text }) => text.includes('"state":"done"')
  )
  const { paths } = JSON.parse((await ask(ADMIN, 'GET /api/openapi.json')).text)
  const routes = Object.keys(paths).flatMap(path =>
    Object.keys(paths[path]).map(method => `${method.toUpperCase()} ${path}`)
  )
  t.ok(routes.length >= 29)
  const before = await stateOf(secured)
  const names: Record<string, string> = { ...NAMES, id }
  for (const route of [...routes, 'GET /metrics']) {
    const { body, query } = INPUTS[route] ?? {}
    const line = `${route.replace(/\{(\w+)\}/g, (_, name: string) => String(names[name]))}?${new URLSearchParams(query)}`
    if (route.startsWith('GET')) shows(t, await ask(ADMIN, line), { status: 200 }, `${route} as the administrator`)
    shows(
      t,
      await ask({}, line, body),
      { status: 401, text: /^\{"error":"this broker needs a login/ },
      `${route} without a login`
    )
    const { status, text } = await ask(nobody, line, body)
    t.equal(status, STATUSES[route] ?? 403, `${route} without rights`, { text })
    if (status === 403) t.match(text, /^\{"error":"User:nobody [^"]*needs [A-Z]\w+ on [^"]+","code":"ERR_FORBIDDEN"\}$/)
    else t.notMatch(text, /secret|orders|billing|CN=|"(\w+Bytes|cpu)":-?\d/)
    if (status !== 403) continue
    const missing = await ask(nobody, line.replaceAll('secret-', 'missing-'), body)
    t.equal(
      missing.text.replaceAll('missing-', 'secret-'),
      text,
      'the response is the same for names that do not exist'
    )
  }
  t.strictSame(await stateOf(secured), before, 'nothing has changed')
  shows(t, await ask(other, 'GET /api/session'), { status: 200 }, 'the password has not changed')
  for (const path of ['/api/openapi.json', '/api/session', '/api/rights', '/api/nothing', '/%61pi/topics'])
    shows(t, await ask({}, `GET ${path}`), { status: 401 }, path)
  for (const path of ['/livez', '/readyz', '/']) shows(t, await ask({}, `GET ${path}`), { status: 200 }, path)
}

async function fewPermissions(t: Test, { ask, addUser, addAcls }: Secured): Promise<void> {
  const viewer = await addUser('viewer')
  const pages = {
    overview: contract.Overview,
    topics: contract.TopicList,
    'topics/orders': contract.Topic,
    groups: groupContract.GroupList,
    'groups/billing': groupContract.Group
  }
  await addAcls(allow('viewer', 'DESCRIBE', 'TOPIC', 'orders'))
  for (const acl of [allow('viewer', 'DESCRIBE', 'GROUP', 'billing'), allow('viewer', 'DESCRIBE', 'CLUSTER')]) {
    await addAcls(acl)
    for (const [path, schema] of Object.entries(pages)) {
      const { text } = await ask(viewer, `GET /api/${path}`)
      t.ok(Value.Check(schema, JSON.parse(text)), `${path} with Describe on ${acl.resourceName}`, { text })
      // As in Kafka, Describe on the cluster lists the names of all groups.
      t.notMatch(text, acl.resourceType === 'CLUSTER' ? /secret-(?!group)|"problem"/ : /secret|"problem"/)
    }
  }
  t.match((await ask(viewer, 'GET /api/groups?search=billing')).text, '"lag":1,')
  const metrics = (await ask(viewer, 'GET /metrics')).text
  t.match(metrics, 'kafka_consumergroup_lag{consumergroup="billing",topic="orders",partition="0"} 1')
  t.match(metrics, /^moldau_authorization_denials_total [1-9]/m)
  t.notMatch(metrics, 'secret')
  shows(
    t,
    await eventually(
      () => ask(viewer, 'GET /api/brokers/1'),
      each => each.text.includes('"problem":null')
    ),
    { status: 200, text: /"settings":null,.*"subject":"CN=broker"/ }
  )
  t.notMatch((await ask(viewer, 'GET /api/moves')).text, /secret|error/)
  t.strictSame(JSON.parse((await ask(viewer, 'GET /api/rights?topic=orders&topic=secret-topic&group=billing')).text), {
    cluster: ['DESCRIBE'],
    someTopic: ['DESCRIBE'],
    topics: [
      { name: 'orders', operations: ['DESCRIBE'] },
      { name: 'secret-topic', operations: [] }
    ],
    groups: [{ name: 'billing', operations: ['DESCRIBE'] }]
  })
  const records = 'GET /api/topics/orders/records'
  shows(t, await ask(viewer, records), { status: 403, text: /needs Read on topic orders/ })
  shows(t, await ask(viewer, 'POST /api/topics/orders/records', { value: 'x' }), { status: 403, text: /needs Write/ })
  shows(t, await ask(viewer, 'POST /api/groups/billing/seek', { to: 'end' }), {
    status: 403,
    text: /needs Read on group/
  })
  shows(t, await ask(viewer, 'PATCH /api/users/admin', {}), { status: 403, text: /needs Alter/ })
  // Only Linux has loopback addresses other than 127.0.0.1 by default.
  if (process.platform !== 'linux') return
  await addAcls({ ...allow('viewer', 'READ', 'TOPIC', 'orders'), host: '127.0.0.2' })
  shows(t, await ask({ ...viewer, localAddress: '127.0.0.2' }, `${records}/live`), {
    status: 200,
    text: /orders value/
  })
  shows(t, await ask({ ...viewer, headers: { 'x-forwarded-for': '127.0.0.2' } }, `${records}/live`), { status: 403 })
}

async function administration(t: Test, { ask }: Secured): Promise<void> {
  const query = new URLSearchParams(ACL)
  const { UserList, AclList, QuotaList, CertificateList, Session, AccessAnswer } = securityContract
  const lists = {
    users: UserList,
    acls: AclList,
    quotas: QuotaList,
    certificates: CertificateList,
    session: Session,
    'acls/check': AccessAnswer
  }
  for (const [path, schema] of Object.entries(lists)) {
    t.ok(
      Value.Check(schema, JSON.parse((await ask(ADMIN, `GET /api/${path}?${query}`)).text)),
      `${path} follows its schema`
    )
  }
  const quota = (limit: unknown) => ({ entity: { 'client-id': null }, limits: { consumer_byte_rate: limit } })
  const steps: readonly [line: string, status: number, text: RegExp, body?: object][] = [
    ['GET /api/overview', 200, /"warning","text":"[^"]*CN=broker/],
    ['POST /api/users', 409, /exists already/, { name: 'admin' }],
    ['POST /api/users', 400, /password/, { name: 'x', password: '' }],
    ['PATCH /api/users/none', 404, /no user/, {}],
    ['DELETE /api/users/none', 404, /no user/],
    ['POST /api/acls', 400, /IP address/, { acls: [{ ...ACL, host: 'server' }] }],
    ['POST /api/acls', 400, /literally/, { acls: [{ ...ACL, resourceName: 'a*' }] }],
    ['GET /api/acls?search=read+SECRET', 200, /"total":1,/],
    [`GET /api/acls/check?${query}`, 200, /allowed-by-acl/],
    ['DELETE /api/acls', 400, /required/],
    [`DELETE /api/acls?${query}`, 200, /done/],
    [`DELETE /api/acls?${query}`, 404, /no ACL/],
    [`GET /api/acls/check?${query}`, 200, /"isAllowed":false/],
    ['PATCH /api/quotas', 400, /above 0/, quota('much')],
    ['PATCH /api/quotas', 200, /done/, quota('1MB')],
    ['GET /api/quotas', 200, /"client-id":null\},"limits":\{"consumer_byte_rate":1048576/],
    ['PATCH /api/quotas', 200, /done/, quota(null)],
    ['GET /api/quotas', 200, /^(?!.*client-id)/]
  ]
  for (const [line, status, text, body] of steps) shows(t, await ask(ADMIN, line, body), { status, text }, line)
}

async function sessions(t: Test, { ask, addUser, output }: Secured): Promise<void> {
  const logIn = async (password: string) => {
    const [cookie = ''] = (await ask({}, 'POST /api/session', { name: 'carol', password })).headers['set-cookie'] ?? []
    t.match(cookie, /=[\w-]{43}; .*HttpOnly; SameSite=Strict$/)
    const session = { headers: { cookie: cookie.split(';')[0]! } }
    shows(t, await ask(session, 'GET /api/session'), { status: 200, text: /User:carol/ })
    return session
  }
  const basic = await addUser('carol')
  const password = basic.auth.slice('carol:'.length)
  const first = await logIn(password)
  const second = await logIn(password)
  await ask(first, 'DELETE /api/session')
  shows(t, await ask(first, 'GET /api/topics'), { status: 401 }, 'after the logout')
  shows(t, await ask(second, 'GET /api/topics'), { status: 200 })
  const foreign = { headers: { ...second.headers, origin: 'http://other.example' } }
  for (const line of ['GET /api/topics', 'POST /api/session']) shows(t, await ask(foreign, line), { status: 403 })
  shows(t, await ask(ADMIN, 'PATCH /api/users/carol', { password: 'chosen-password' }), {
    text: /^\{"password":null,(?!.*chosen)/
  })
  for (const caller of [second, basic]) shows(t, await ask(caller, 'GET /api/topics'), { status: 401 }, 'old password')
  const third = await logIn('chosen-password')
  await ask(ADMIN, 'DELETE /api/users/carol')
  shows(t, await ask(third, 'GET /api/topics'), { status: 401 }, 'deleted user')
  const unknown = await ask({ auth: 'none:wrong-password' }, 'GET /metrics')
  shows(t, await ask({ auth: 'admin:wrong-password' }, 'GET /metrics'), {
    status: 401,
    text: unknown.text,
    headers: { 'www-authenticate': /^Basic/ }
  })
  for (const body of [null, [], { name: 'admin', password: 1 }])
    shows(t, await ask({}, 'POST /api/session', body), { status: 400 })
  t.match(output(), 'http-login-failed')
  t.notMatch(output(), new RegExp(`(admin|chosen|wrong)-password|${password}`))
}

test('the HTTP server of a broker with ACLs enforces logins and permissions', async t => {
  const secured = await startSecured(t, [
    'group.initial.rebalance.delay.ms=0',
    'offsets.topic.num.partitions=1',
    'moldau.schema.registry=on'
  ])
  await fill(secured)
  await t.test('without a login or without permissions, no route changes or discloses anything', t =>
    everyRoute(t, secured)
  )
  await t.test('a user with few permissions gets every page, minus the forbidden parts', t =>
    fewPermissions(t, secured)
  )
  await t.test('a user sees and changes only the subjects of topics that the ACLs allow', t => subjects(t, secured))
  await t.test('users, ACLs and quotas are changed, and bad input gets a clear error', t => administration(t, secured))
  await t.test('a session ends with a logout, a new password or the deletion of its user', t => sessions(t, secured))
})
