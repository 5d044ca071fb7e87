// Waits until all pods of the named StatefulSets are up to date and ready. Fails if an updated pod keeps crashing.
//   rollout.mjs NAMESPACE STATEFULSET...
import { setTimeout as pause } from 'node:timers/promises'
import { request } from './api.mjs'

const [namespace, ...names] = process.argv.slice(2)
const PODS = `/api/v1/namespaces/${namespace}/pods`
const POLL_MS = 1000
const CRASHES_MAX = 3
/** The API server may be restarting, and a new Role takes a moment to apply. */
const FAILED_POLLS_MAX = 60

function fail(message) {
  console.error(message)
  process.exit(1)
}

async function read(path) {
  const response = await request(path)
  if (response.status === 404) return null
  if (!response.ok) throw new Error(`${path}: status ${response.status}`)
  return await response.json()
}

/** The status of a container that cannot start, if the pod has one. */
function failingContainer({ status: { initContainerStatuses = [], containerStatuses = [] } }) {
  return [...initContainerStatuses, ...containerStatuses].find(
    ({ state, restartCount }) =>
      /BackOff|Err|Invalid/.test(state.waiting?.reason ?? '') || (state.terminated?.exitCode > 0 && restartCount > 0)
  )
}

async function checkPod(name, revision) {
  const pod = await read(`${PODS}/${name}`)
  if (pod === null || pod.metadata.deletionTimestamp) return
  const { uid, labels, resourceVersion } = pod.metadata
  const container = failingContainer(pod)
  if (container === undefined) return
  if (labels['controller-revision-hash'] !== revision) {
    // Kubernetes would first wait for the pods with higher numbers, which may need this one for their quorum.
    console.log(`replacing ${name}, which has an earlier revision and does not start`)
    await request(`${PODS}/${name}`, 'DELETE', { preconditions: { uid, resourceVersion } })
    return
  }
  if (container.restartCount < CRASHES_MAX) return
  const { message = '', reason } = container.state.terminated ?? container.lastState.terminated ?? {}
  fail(`${message}\n${name} keeps crashing (${reason}). Correct the values, or run helm rollback.`)
}

/** Returns what the StatefulSet waits for, or null. */
async function pendingOf(name) {
  const set = await read(`/apis/apps/v1/namespaces/${namespace}/statefulsets/${name}`)
  if (set === null || set.status.observedGeneration !== set.metadata.generation) return `${name}: not begun`
  const { replicas = 0, updatedReplicas = 0, availableReplicas = 0, updateRevision } = set.status
  if ([replicas, updatedReplicas, availableReplicas].every(count => count === set.spec.replicas)) return null
  for (let number = set.spec.replicas - 1; number >= 0; number--) await checkPod(`${name}-${number}`, updateRevision)
  return `${name}: of ${set.spec.replicas} pods, ${updatedReplicas} are updated and ${availableReplicas} are ready`
}

let shown = ''
let failedPolls = 0
for (; ; await pause(POLL_MS)) {
  try {
    const pending = (await Promise.all(names.map(pendingOf))).filter(each => each !== null).join('; ')
    if (pending === '') break
    if (pending !== shown) console.log(pending)
    shown = pending
    failedPolls = 0
  } catch (error) {
    if (++failedPolls < FAILED_POLLS_MAX) continue
    fail(`The rollout cannot be observed (${error.cause ?? error}); see the value jobs.awaitRollout.`)
  }
}
