// Tests which initial voters `moldau format` derives from its flags.
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { systemRandom } from '../../../broker/runtime/clock.ts'
import { type FirstVoterFlags, firstVotersOf } from '../../../broker/startup/first-voters.ts'
import { shows } from '../../harness/shows.ts'

const ONE = systemRandom.uuid()
const TWO = systemRandom.uuid()
const CONTROLLER = ['node.id=1', 'process.roles=controller', 'listeners=C://a:1', 'controller.listener.names=C']
const JOINING = [...CONTROLLER, 'controller.quorum.bootstrap.servers=b:1']
const BROKER = [...JOINING, 'process.roles=broker', 'listeners=PLAINTEXT://a:2']
const votersFor = (flags: Partial<FirstVoterFlags>, set = JOINING) =>
  firstVotersOf({ standalone: false, ...flags }, loadConfig({ set }).config, systemRandom)

test('moldau format writes the initial voters only for an initial controller with a controller listener', async t => {
  shows(t, votersFor({ standalone: true }), [{ nodeId: 1, endpoints: [{ name: 'C', host: 'a', port: 1 }] }])
  shows(t, votersFor({ initialControllers: `1@a:1:${ONE}, 2@[::1]:2:${TWO}` }), [
    { nodeId: 1, directoryId: ONE },
    { nodeId: 2, directoryId: TWO, endpoints: [{ host: '::1', port: 2 }] }
  ])
  t.equal(votersFor({ initialControllers: false }), null)
  t.equal(votersFor({}, BROKER), null)
  t.equal(votersFor({ standalone: true }, []), null)
})

test('moldau format refuses flags that contradict each other or the settings', async t => {
  const refusals: [Partial<FirstVoterFlags>, RegExp, string[]?][] = [
    [{}, /needs --standalone/],
    [{ standalone: true, initialControllers: false }, /only one of/],
    [{ standalone: true }, /does not contain controller/, BROKER],
    [{ initialControllers: false }, /must name a controller/, CONTROLLER],
    [{ initialControllers: '1@a:1' }, /must be id@host:port:directory-id/],
    [{ initialControllers: `2@b:1:${TWO}` }, /must contain this node/],
    [{ initialControllers: `1@a:1:${ONE},1@b:1:${TWO}` }, /listed twice/],
    [{ initialControllers: `1@a:1:${ONE},2@b:1:${ONE}` }, /id of its own/],
    [{ initialControllers: `1@0.0.0.0:1:${ONE}` }, /cannot connect/]
  ]
  for (const [flags, message, set] of refusals) t.throws(() => votersFor(flags, set), { code: 'ERR_CONFIG', message })
})
