import{a as o,b as r,c as m}from"./chunk-C6SIYEKK.js";import"./chunk-CPGTBXZ3.js";import"./chunk-342BMCD7.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
