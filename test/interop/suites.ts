// All suites, which of them run beside each other, and what must be built for them.

import { chart } from './chart/chart.ts'
import { commands } from './clients/commands.ts'
import { compression } from './clients/compression.ts'
import { kafkajs } from './clients/kafkajs.ts'
import { kcat } from './clients/kcat.ts'
import {
  librdkafka,
  librdkafkaAcls,
  librdkafkaConsumer,
  librdkafkaConsumerAcls,
  librdkafkaDelayed,
  librdkafkaNoAutoCreate,
  librdkafkaProducerAcls,
  librdkafkaShare,
  librdkafkaThree,
  librdkafkaThreeNoAutoCreate
} from './clients/librdkafka.ts'
import { nodeRdkafka } from './clients/node-rdkafka.ts'
import { platformatic } from './clients/platformatic.ts'
import { python } from './clients/python.ts'
import { replicas } from './cluster/replicas.ts'
import { upgrade, upgradeLevels } from './cluster/upgrade.ts'
import { upgradeGrown } from './cluster/upgrade-grown.ts'
import { voters } from './cluster/voters.ts'
import { connect } from './connect/connect.ts'
import { mirrorMaker } from './connect/mirror-maker.ts'
import { alerts } from './container/alerts.ts'
import { container } from './container/container.ts'
import { differential } from './differential/differential.ts'
import { differentialPermissions } from './differential/permissions.ts'
import { clientPackage } from './drop-in/client-package.ts'
import { kafkajsMocks } from './drop-in/mocks.ts'
import { tracing } from './drop-in/tracing.ts'
import { faultTable, faultTableQuick } from './fault-table/suite.ts'
import { type Build, NEWEST_RELEASE } from './frame/cache.ts'
import type { Suite } from './frame/suite.ts'
import { groupProtocols, groupProtocolsThree } from './groups/group-protocols.ts'
import { queueClient } from './groups/queue.ts'
import { runningGroups } from './groups/running-groups.ts'
import { streams } from './groups/streams.ts'
import { installers } from './installers/installers.ts'
import { javaCluster } from './java/cluster.ts'
import { javaFiles } from './java/files.ts'
import { javaGroups } from './java/groups.ts'
import { javaTools } from './java/tools.ts'
import { EARLIER, LATER } from './last-release/builds.ts'
import { lastRelease } from './last-release/suite.ts'
import { manual, readme } from './manual/manual.ts'
import { installedPackage } from './mended/installed.ts'
import { mixedGroup } from './mended/mixed-group.ts'
import { kafkajsOwnTests } from './mended/own-tests.ts'
import { replayOnKafka } from './mended/replay.ts'
import { mirror } from './mirror/mirror.ts'
import { mixed } from './move/mixed/mixed.ts'
import { move } from './move/move.ts'
import { moveIn } from './move/move-in.ts'
import { powerCuts } from './power-cuts/power-cuts.ts'
import { publishing } from './publishing/publishing.ts'
import { avroJava } from './schemas/avro-java.ts'
import { schemas } from './schemas/clients.ts'
import { protoc } from './schemas/protoc.ts'
import { securing } from './security/securing.ts'
import { security } from './security/security.ts'
import { stockProducers } from './stock-producers/stock-producers.ts'
import { arm, musl } from './systems/other-linux.ts'
import { wine } from './systems/wine.ts'
import { testKit } from './test-kit/test-kit.ts'
import { tiering } from './tiering/tiering.ts'
import { javaTransactions } from './transactions/java-transactions.ts'
import { transactions } from './transactions/transactions.ts'

export const SUITES: readonly Suite[] = [
  kafkajs,
  stockProducers,
  commands,
  testKit,
  installedPackage,
  installers,
  publishing,
  clientPackage,
  tracing,
  kafkajsMocks,
  kafkajsOwnTests,
  faultTable,
  faultTableQuick,
  mixedGroup,
  replayOnKafka,
  kcat,
  python,
  platformatic,
  javaTools,
  javaGroups,
  javaFiles,
  javaCluster,
  replicas,
  voters,
  runningGroups,
  groupProtocols,
  groupProtocolsThree,
  queueClient,
  compression,
  transactions,
  javaTransactions,
  tiering,
  security,
  streams,
  connect,
  mirrorMaker,
  mirror,
  schemas,
  avroJava,
  protoc,
  differential,
  differentialPermissions,
  move,
  moveIn,
  mixed,
  powerCuts,
  lastRelease,
  upgrade,
  upgradeGrown,
  upgradeLevels,
  securing,
  readme,
  manual,
  container,
  chart,
  alerts,
  wine,
  arm,
  musl,
  librdkafka,
  librdkafkaNoAutoCreate,
  librdkafkaThree,
  librdkafkaThreeNoAutoCreate,
  librdkafkaConsumer,
  librdkafkaShare,
  librdkafkaAcls,
  librdkafkaConsumerAcls,
  librdkafkaProducerAcls,
  librdkafkaDelayed,
  nodeRdkafka
]

/** Suites that run `atOnce` at a time and in this order: the longest first. */
export interface Queue {
  atOnce: number
  suites: Suite[]
}

/** The stages of a run, each with the queues that run beside each other. All other suites run alone, because they keep
 *  two cores busy or compare what happens within a time. */
export const OVERLAPPING: readonly (readonly Queue[])[] = [
  [
    // These leave one of two cores unused for much of their time.
    {
      atOnce: 2,
      suites: [
        faultTable,
        installers,
        publishing,
        container,
        runningGroups,
        manual,
        wine,
        streams,
        testKit,
        move,
        tiering,
        moveIn,
        securing,
        javaGroups,
        upgrade,
        upgradeGrown,
        upgradeLevels,
        faultTableQuick,
        lastRelease,
        platformatic,
        schemas,
        commands,
        groupProtocolsThree,
        transactions,
        javaTools,
        security,
        groupProtocols,
        mirrorMaker,
        javaCluster,
        connect,
        avroJava,
        compression,
        alerts,
        protoc,
        installedPackage,
        clientPackage,
        tracing,
        mixedGroup,
        replayOnKafka,
        kafkajsMocks,
        python,
        replicas,
        voters,
        javaFiles,
        javaTransactions
      ]
    },
    // These sleep for minutes, and need almost no processor time.
    {
      atOnce: 1,
      suites: [
        librdkafkaAcls,
        librdkafkaConsumerAcls,
        librdkafkaThreeNoAutoCreate,
        librdkafkaNoAutoCreate,
        librdkafkaProducerAcls,
        librdkafkaDelayed
      ]
    }
  ],
  // These mostly wait for the timers of their clients.
  [{ atOnce: 4, suites: [librdkafka, librdkafkaConsumer, librdkafkaThree, queueClient] }],
  // The share tests need much CPU time, have fixed time limits, and fail if a slow broker loses its leaderships.
  [{ atOnce: 3, suites: [librdkafkaShare, nodeRdkafka, kafkajs, kcat] }]
]

/** What `--build` makes for a suite. */
export function buildsOf({ name }: Suite, isFast: boolean): readonly Build[] {
  if (name.startsWith('librdkafka')) return ['librdkafka']
  const builds: Record<string, readonly Build[]> = {
    'node-rdkafka': ['librdkafka', 'node-rdkafka'],
    'test-kit': ['test-runners'],
    installed: ['test-runners'],
    'client-package': isFast ? [] : ['test-runners'],
    'kafkajs-mocks': ['test-runners'],
    manual: ['schemas-npm', 'guides', 'platformatic', 'test-runners', 'librdkafka', 'confluent-binding'],
    platformatic: ['platformatic'],
    schemas: ['schemas-npm', 'schemas-pip', 'schemas-go'],
    'avro-java': ['avro'],
    streams: ['streams'],
    connect: ['connect'],
    'mirror-maker': ['connect'],
    mirror: isFast ? [] : ['kafka-2.8', 'kafka-3.6'],
    'fault-table': [NEWEST_RELEASE],
    'fault-table-quick': [NEWEST_RELEASE],
    'stock-producers': isFast ? [] : [NEWEST_RELEASE],
    chart: [NEWEST_RELEASE],
    'last-release': [EARLIER, LATER].includes(NEWEST_RELEASE) ? [NEWEST_RELEASE] : [],
    upgrade: [NEWEST_RELEASE],
    'upgrade-grown': [NEWEST_RELEASE],
    'upgrade-levels': [NEWEST_RELEASE]
  }
  return builds[name] ?? []
}
