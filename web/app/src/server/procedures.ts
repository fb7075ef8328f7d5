// The request and response types of the API's procedures, derived from the generated service descriptors. This module contains only types,
// so neither the descriptors nor the protobuf runtime reach the bundle.
import type { DescMessage, MessageJsonType } from "@bufbuild/protobuf";

/** The exports of the generated modules whose services the web UI calls. */
type Generated = typeof import("../api/hoist/v1/audit_pb") &
  typeof import("../api/hoist/v1/change_pb") &
  typeof import("../api/hoist/v1/cluster_pb") &
  typeof import("../api/hoist/v1/delivery_pb") &
  typeof import("../api/hoist/v1/environment_pb") &
  typeof import("../api/hoist/v1/evaluation_pb") &
  typeof import("../api/hoist/v1/event_pb") &
  typeof import("../api/hoist/v1/experiment_pb") &
  typeof import("../api/hoist/v1/flag_pb") &
  typeof import("../api/hoist/v1/guard_pb") &
  typeof import("../api/hoist/v1/history_pb") &
  typeof import("../api/hoist/v1/inbox_pb") &
  typeof import("../api/hoist/v1/manifest_pb") &
  typeof import("../api/hoist/v1/member_pb") &
  typeof import("../api/hoist/v1/notification_pb") &
  typeof import("../api/hoist/v1/promotion_pb") &
  typeof import("../api/hoist/v1/rollout_pb") &
  typeof import("../api/hoist/v1/route_pb") &
  typeof import("../api/hoist/v1/schedule_pb") &
  typeof import("../api/hoist/v1/segment_pb") &
  typeof import("../api/hoist/v1/template_pb") &
  typeof import("../api/hoist/v1/token_pb") &
  typeof import("../api/hoist/v1/usage_pb");

type ServiceName = Extract<keyof Generated, `${string}Service`>;

/** The union of a service's unary methods, each with the procedure name that appears in its URL. */
type UnaryMethods<Service extends string, Methods> = {
  [Name in keyof Methods & string]: Methods[Name] extends {
    methodKind: "unary";
    input: infer Input extends DescMessage;
    output: infer Output extends DescMessage;
  }
    ? { procedure: `${Service}/${Capitalize<Name>}`; request: MessageJsonType<Input>; response: MessageJsonType<Output> }
    : never;
}[keyof Methods & string];

type Method = { [Service in ServiceName]: UnaryMethods<Service, Generated[Service]["method"]> }[ServiceName];

/** The JSON request and response types by procedure name, such as "FlagService/Get". */
export type Procedures = { [M in Method as M["procedure"]]: M };

/** The procedures whose request has write options, and therefore takes a request ID. */
export type WriteProcedure = { [P in keyof Procedures]: "write" extends keyof Procedures[P]["request"] ? P : never }[keyof Procedures];

/** The procedures without write options. */
export type ReadProcedure = Exclude<keyof Procedures, WriteProcedure>;
