import{a as o,b as r,c as m}from"./chunk-DRGUUBPG.js";import"./chunk-QCJTVIP5.js";import"./chunk-XMHA3LOW.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
