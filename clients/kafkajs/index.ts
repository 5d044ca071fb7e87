// `moldau/kafkajs`: all that kafkajs exports. Only the client and the table of codecs are other objects than there.
import { CompressionCodecs as ownCodecs } from './codecs.ts'
import { kafkajs } from './hooks/stock.ts'
import { substitute } from './hooks/substitute.ts'
import { Kafka as OwnKafka } from './kafka.ts'

export const CompressionCodecs = (substitute?.CompressionCodecs ?? ownCodecs) as typeof ownCodecs
export const Kafka = (substitute === undefined ? OwnKafka : substitute.Kafka) as typeof OwnKafka
export type Kafka = OwnKafka

export const {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  AssignerProtocol,
  CompressionTypes,
  ConfigResourceTypes,
  ConfigSource,
  KafkaJSAggregateError,
  KafkaJSAlterPartitionReassignmentsError,
  KafkaJSBrokerNotFound,
  KafkaJSConnectionClosedError,
  KafkaJSConnectionError,
  KafkaJSCreateTopicError,
  KafkaJSDeleteGroupsError,
  KafkaJSDeleteTopicRecordsError,
  KafkaJSError,
  KafkaJSFetcherRebalanceError,
  KafkaJSGroupCoordinatorNotFound,
  KafkaJSInvalidLongError,
  KafkaJSInvalidVarIntError,
  KafkaJSInvariantViolation,
  KafkaJSLockTimeout,
  KafkaJSMemberIdRequired,
  KafkaJSMetadataNotLoaded,
  KafkaJSNoBrokerAvailableError,
  KafkaJSNonRetriableError,
  KafkaJSNotImplemented,
  KafkaJSNumberOfRetriesExceeded,
  KafkaJSOffsetOutOfRange,
  KafkaJSPartialMessageError,
  KafkaJSProtocolError,
  KafkaJSRequestTimeoutError,
  KafkaJSSASLAuthenticationError,
  KafkaJSServerDoesNotSupportApiKey,
  KafkaJSStaleTopicMetadataAssignment,
  KafkaJSTimeout,
  KafkaJSTopicMetadataNotLoaded,
  KafkaJSUnsupportedMagicByteInMessageSet,
  PartitionAssigners,
  Partitioners,
  ResourcePatternTypes,
  logLevel
} = substitute ?? kafkajs
