import{a as o,b as r,c as m}from"./chunk-E7KMTY36.js";import"./chunk-CHIJHSOZ.js";import"./chunk-QZDF4TDV.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
