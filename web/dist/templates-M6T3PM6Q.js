import{a as o,b as r,c as m}from"./chunk-HK3VXU6C.js";import"./chunk-V4NJS4MT.js";import"./chunk-PSLV5E7U.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
