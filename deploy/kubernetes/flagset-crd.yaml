# All operators of a cluster share this definition, and deleting it deletes the FlagSets of every namespace.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: flagsets.hoistflags.github.io
spec:
  group: hoistflags.github.io
  scope: Namespaced
  names: {kind: FlagSet, singular: flagset, plural: flagsets, categories: [hoist]}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          description: Flags, segments and schedules that "hoist operator" applies to an environment atomically.
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [environment]
              properties:
                environment:
                  description: The hoist environment to apply to. Immutable.
                  type: string
                  minLength: 1
                  maxLength: 253
                  x-kubernetes-validations:
                    - {rule: self == oldSelf, message: cannot be changed; create another FlagSet for the other environment}
                # hoist validates the definitions. A schema here would prune the fields that a later release adds.
                flags:
                  description: Flags, as in a file for "hoist apply". Quote the strings y, n, yes, no, on and off, also as keys.
                  type: array
                  items: &keyed
                    type: object
                    required: [key]
                    properties: {key: {type: string}}
                    x-kubernetes-preserve-unknown-fields: true
                segments:
                  description: Segments, as in a file for "hoist apply".
                  type: array
                  items: *keyed
                schedules:
                  description: Schedules of these flags, as in a file for "hoist apply".
                  type: array
                  items: {type: object, x-kubernetes-preserve-unknown-fields: true}
                prune:
                  description: Delete a flag or segment in hoist when it is removed from this FlagSet, and all of them when the FlagSet is deleted, unless that happens with its namespace or this CRD.
                  type: boolean
                keepDrift:
                  description: Write only what the spec has changed since it was last applied, so that edits in hoist stay. The default is true. With false, the operator overwrites them.
                  type: boolean
                suspend:
                  description: Write nothing to hoist while this is true.
                  type: boolean
            status:
              type: object
              default: {observedGeneration: -1} # keeps Flux and Helm from treating a new FlagSet as ready
              properties:
                observedGeneration: {type: integer}
                managed:
                  description: The objects that this FlagSet owns, such as "flag checkout". No other FlagSet may list them.
                  type: array
                  items: {type: string}
                change:
                  description: The open change request, if the environment is protected.
                  type: object
                  properties: {id: {type: string}, generation: {type: integer}}
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      observedGeneration: {type: integer}
                      lastTransitionTime: {type: string, format: date-time}
