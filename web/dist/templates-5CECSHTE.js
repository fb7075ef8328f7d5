import{a as o,b as r,c as m}from"./chunk-LTIJUYGU.js";import"./chunk-5X45LKWC.js";import"./chunk-2FQPVUKE.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
