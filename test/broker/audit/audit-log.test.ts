// The size of a line, and what it hides.
import { test } from 'tap'
import { AuditLog } from '../../../broker/audit/audit-log.ts'
import { shownSettings, withoutUrlSecrets } from '../../../broker/audit/secrets.ts'
import { SCOPES } from '../../../broker/config/settings/table.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'

test('a line stays below 16 KiB', async t => {
  const lines: string[] = []
  const log = new AuditLog(createLogger({ level: 'info', to: { write: line => lines.push(line) } }), systemClock)
  for (const text of ['a', '\0', '€', '😀'].map(each => each.repeat(10_000))) {
    const caller = { principal: text, clientHost: text }
    const sender = { ...caller, clientId: text, proxy: { user: caller, own: caller } }
    for (const element of [{ [text]: text }, [], 1]) {
      const details = { all: new Array(6000).fill(element) }
      log.write(sender, 'Api', { resource: 'topic', name: text, action: 'create', details }, { outcome: 'done' })
    }
  }
  t.strictSame(
    lines.map(each => Buffer.byteLength(each) < 16_384 && JSON.parse(each).truncated),
    new Array(12).fill(true)
  )
})

test('settings with the name of a secret are hidden, and so are unknown ones', async t => {
  const names = Object.keys(SCOPES.broker).filter(each =>
    /(password|secret|\.key|\.token|jaas\.config|user\.info)$/.test(each)
  )
  const others = ['listener.name.a.plain.sasl.jaas.config', 'listener.name.a.ssl.key.password', 'plug.in', 'a=SECRET']
  const shown = shownSettings(
    'broker',
    [...names, ...others].map(name => ({ name, value: 'SECRET' }))
  )
  t.strictSame(
    Object.entries(shown).filter(each => each.join().includes('SECRET')),
    []
  )
})

test('the login and the query of a URL are hidden', async t => {
  t.equal(withoutUrlSecrets('s3://bucket/prefix'), 's3://bucket/prefix')
  t.equal(withoutUrlSecrets('s3://id:a/b@c@bucket/prefix'), 's3://[hidden]@bucket/prefix')
  t.equal(withoutUrlSecrets('https://host/keys?token=a'), 'https://host/keys?[hidden]')
  t.equal(withoutUrlSecrets('https://id:a?b@host'), 'https://[hidden]?[hidden]')
})
