// How a broker measures its utilization, and which clients it names when it is saturated.
import { test } from 'tap'
import { RecentUtilization } from '../../../broker/health/utilization.ts'
import { sampleClients } from '../../../broker/runtime/client-counts.ts'

test('the utilization is the average of the last five seconds, or of a longer turn', async t => {
  let nowMs = 0
  let busyMs = 7000
  const utilization = new RecentUtilization({ monotonicMs: () => nowMs, usage: () => ({ busyMs, cpuMs: busyMs / 5 }) })
  const after = (ms: number, share: number): number[] => {
    nowMs += ms
    busyMs += ms * share
    utilization.sample()
    return Object.values(utilization.average)
  }
  t.strictSame(after(0, 0), [0, 0])
  t.strictSame(after(1000, 1), [200, 40], 'a busy start')
  t.equal(utilization.current.busyMsPerSecond, 1000)
  t.strictSame(after(4000, 1), [1000, 200])
  t.strictSame(after(1000, 0), [800, 160])
  t.equal(utilization.current.busyMsPerSecond, 800)
  t.strictSame(after(9000, 1), [1000, 200])
})

test('the busiest clients are found by their traffic during the sample, without nodes', async t => {
  const open = (clientId: string, clientHost = 'x', requestCount = 9000) => ({
    listenerName: 'A',
    clientId,
    caller: { principal: 'User:a', clientHost },
    isOfNode: clientId === 'follower',
    requestCount,
    movedBytes: 0
  })
  const closing = open('shop')
  const follower = open('follower')
  const reader = open('reader')
  const connections = new Set([open('formerly busy'), reader, closing, follower])
  t.strictSame(sampleClients(connections)(500), [])
  const busiestAfter = sampleClients(connections)
  closing.requestCount += 300
  follower.requestCount += 5000
  reader.movedBytes += 2_000_000
  connections.delete(closing)
  connections.add(open('shop', 'y', 200)).add(open('doctor', 'z', 2))
  const usual = { principal: 'User:a', host: 'x' }
  t.strictSame(busiestAfter(500), [
    { ...usual, clientId: 'shop', hostCount: 2, connections: 2, requestsPerSecond: 1000, bytesPerSecond: 0 },
    { ...usual, clientId: 'reader', hostCount: 1, connections: 1, requestsPerSecond: 0, bytesPerSecond: 4_000_000 }
  ])
})
