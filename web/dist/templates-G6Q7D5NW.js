import{a as o,b as r,c as m}from"./chunk-UELVB3Q2.js";import"./chunk-2SE4DB7P.js";import"./chunk-FQIEOI3T.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
