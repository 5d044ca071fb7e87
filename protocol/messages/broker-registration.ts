// BrokerRegistration, API key 62 (KIP-631). Version 1 adds the migration from ZooKeeper (KIP-866), version 2 log
// directories (KIP-858), version 3 the previous broker epoch (KIP-966), version 4 features whose lowest version is 0.

import { api, array, bool, i16, i32, i64, text, u16, uuid } from '../schema.ts'

/** A broker registers with the controller and gets its epoch. */
export const brokerRegistration = api({
  key: 62,
  name: 'BrokerRegistration',
  versions: [0, 4],
  flexibleFrom: 0,
  listeners: ['controller'],
  request: {
    brokerId: i32,
    clusterId: text,
    incarnationId: uuid,
    listeners: array({
      name: text,
      host: text,
      port: u16,
      securityProtocol: i16
    }),
    features: array({
      name: text,
      minSupportedVersion: i16,
      maxSupportedVersion: i16
    }),
    rack: text.orNull(),
    isMigratingZkBroker: bool.since(1),
    logDirs: array(uuid).since(2),
    previousBrokerEpoch: i64.since(3).default(-1),
    /** The broker's moldau.machine setting. Kafka skips this field. */
    machine: text.orNull().tag(1000, 0).default(null),
    /** Bits of NameRule, for the file systems of the broker's log directories. Kafka skips this field. */
    nameRules: i16.tag(1001, 0)
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    brokerEpoch: i64.default(-1)
  }
})
