import{a as o,b as r,c as m}from"./chunk-34W2TPAE.js";import"./chunk-A34NHHV3.js";import"./chunk-7QDJ7JL5.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
