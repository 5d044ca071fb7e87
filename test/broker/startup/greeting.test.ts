// A broker suggests some commands when it is ready. They must work unchanged, however the broker was installed.
import { test } from 'tap'
import { firstSteps } from '../../../broker/startup/greeting.ts'

test('the commands suggested at startup suit a git clone, an installed package and a container', t => {
  const commandOf = (text: string): string | undefined =>
    /^ +(.*) topic create orders --if-not-exists(.*)$/m.exec(text)?.slice(1).join('|')
  t.equal(commandOf(firstSteps('localhost:9092', { npm_lifecycle_event: 'start' })), 'npx moldau|')
  const inClone = { npm_lifecycle_event: 'start', npm_package_name: 'moldau' }
  t.equal(commandOf(firstSteps('localhost:9092', inClone)), 'node scripts/moldau.cjs|')
  t.equal(commandOf(firstSteps('localhost:19092', {})), 'moldau| -b localhost:19092')
  t.equal(commandOf(firstSteps('localhost:9092', {}, '0a1b2c3d4e5f')), 'docker exec -i 0a1b2c3d4e5f moldau|')
  t.equal(commandOf(firstSteps('localhost:9092', {}, 'moldau-1')), 'moldau|', 'this host name is not a container id')
  t.end()
})
