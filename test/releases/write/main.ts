// Writes the archives and name lists of the current build, for a new release. The steps run as tap tests, so that their
// brokers are terminated and their failures are reported as in all other tests.

import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import tap from 'tap'
import { PROJECT } from '../../harness/directories.ts'
import { outputOf } from '../../harness/processes.ts'
import { writeBackupHistory } from './backup-history.ts'
import { writeCoordinators, writePreviousEpoch, writeStartOffsets } from './coordinators.ts'
import { writeDeadLetters, writeDismissedLetters, writeQueueTopics } from './dead-letters.ts'
import { writeDeletedTopics, writeExpiredSegments } from './deleted-topics.ts'
import { writeGrowth } from './growth.ts'
import { writeDeferredStarts, writeEmptyGroups, writeIdleOffsets } from './idle-groups.ts'
import { writeJournal, writeLargeJournal, writeOverlappingJournal } from './journal.ts'
import { writeMarkedCommits } from './marked-commits.ts'
import { writeMissingLogs, writeTopicMarks } from './new-logs.ts'
import { writeRecoveredQuorum, writeSkippedEpochs, writeUncommitted } from './outages.ts'
import { writeDefaultLetters, writePostponedJobs, writeQueues, writeSkippedJobs } from './queues.ts'
import { writeLaterSnapshots, writeReplacedTopics } from './replaced-topics.ts'
import { writeReplayEpochs, writeReplayPositions } from './replay-positions.ts'
import { writeSchemas } from './schemas.ts'
import { writeSecured } from './secured.ts'
import { writeShutdown } from './shutdown.ts'
import { writeMirror, writeMirrorSchemas, writeProfiles, writeReversedMirror } from './stored-addresses.ts'
import { writeTiered } from './tiered.ts'
import { writeTimeBounds } from './time-bounds.ts'
import { writeCleanBroker, writeCluster, writeKilledBroker } from './topics.ts'
import { Workspace, type Writer } from './workspace.ts'

const STEP_TIMEOUT_MS = 1_200_000
const [directory = '', ...selected] = process.argv.slice(2)
const output = resolve(directory)

/** The API tests collect the names. */
async function writeNames(): Promise<void> {
  const runner = join(PROJECT, 'test/runner/main.ts')
  const env = { ...process.env, RELEASE_CANDIDATE: output, UPDATE: '1' }
  await outputOf([process.execPath, runner, '--jobs', '1', 'test/releases/api'], { cwd: PROJECT, env })
}

const STEPS: Readonly<Record<string, Writer>> = {
  'single-clean': writeCleanBroker,
  'single-killed': writeKilledBroker,
  'cluster-clean': writeCluster,
  'coordinators-killed': writeCoordinators,
  'start-offsets': writeStartOffsets,
  'journal-killed': writeJournal,
  'journal-overlapping': writeOverlappingJournal,
  'journal-large': writeLargeJournal,
  shutdown: writeShutdown,
  'skipped-epochs': writeSkippedEpochs,
  'recovered-quorum': writeRecoveredQuorum,
  queues: writeQueues,
  'replaced-topics': writeReplacedTopics,
  'replay-positions': writeReplayPositions,
  'postponed-jobs': writePostponedJobs,
  'missing-logs': writeMissingLogs,
  'topic-marks': writeTopicMarks,
  'time-bounds': writeTimeBounds,
  'dead-letters': writeDeadLetters,
  'marked-commits': writeMarkedCommits,
  uncommitted: writeUncommitted,
  'later-snapshots': writeLaterSnapshots,
  'replay-epochs': writeReplayEpochs,
  'queue-topics': writeQueueTopics,
  'skipped-jobs': writeSkippedJobs,
  'dismissed-letters': writeDismissedLetters,
  'deferred-starts': writeDeferredStarts,
  'empty-groups': writeEmptyGroups,
  'expired-segments': writeExpiredSegments,
  growth: writeGrowth,
  'idle-offsets': writeIdleOffsets,
  secured: writeSecured,
  'default-letters': writeDefaultLetters,
  'mirror-schemas': writeMirrorSchemas,
  'previous-epoch': writePreviousEpoch,
  schemas: writeSchemas,
  tiered: writeTiered,
  'backup-history': writeBackupHistory,
  'deleted-topics': writeDeletedTopics,
  mirror: writeMirror,
  'mirror-reversed': writeReversedMirror,
  profile: writeProfiles,
  names: writeNames
}

if (directory === '' || directory.startsWith('-') || selected.some(name => !Object.hasOwn(STEPS, name))) {
  console.log('Usage: node test/releases/write/main.ts DIRECTORY [STEP...]')
  console.log(`Steps (default: all): ${Object.keys(STEPS).join(', ')}`)
  process.exit(directory === '--help' ? 0 : 2)
}

mkdirSync(output, { recursive: true })
tap.setTimeout(0)
for (const name of selected.length > 0 ? selected : Object.keys(STEPS)) {
  await tap.test(name, { timeout: STEP_TIMEOUT_MS }, t => STEPS[name]!(t, new Workspace(output)))
}
