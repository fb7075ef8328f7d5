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
          description: Flags, segments and schedules that "hoist operator" applies to an environment, all of them or none.
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [environment]
              properties:
                environment:
                  description: The environment in hoist.
                  type: string
                  minLength: 1
                  maxLength: 253
                  x-kubernetes-validations:
                    - {rule: self == oldSelf, message: cannot be changed; create another FlagSet for the other environment}
                # hoist judges the definitions. A second schema here would drop whatever a later release adds.
                flags:
                  description: Flags, as in a file for "hoist apply".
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
                  description: Delete a flag or segment in hoist when it leaves this FlagSet, and all of them when the FlagSet is deleted.
                  type: boolean
                suspend:
                  description: Write nothing to hoist while this is true.
                  type: boolean
            status:
              type: object
              default: {observedGeneration: -1} # so that Flux and Helm do not take a new FlagSet for an applied one
              properties:
                observedGeneration: {type: integer}
                managed:
                  description: What this FlagSet has applied, such as "flag checkout". No other FlagSet may name these.
                  type: array
                  items: {type: string}
                change:
                  description: The change request that was opened, because the environment is protected.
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
