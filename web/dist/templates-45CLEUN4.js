import{a as o,b as r,c as m}from"./chunk-E5B4LDR3.js";import"./chunk-IBHWRECS.js";import"./chunk-7H4AAMWN.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
