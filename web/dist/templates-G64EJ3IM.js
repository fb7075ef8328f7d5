import{a as o,b as r,c as m}from"./chunk-HSVAFFHW.js";import"./chunk-7XYBTFET.js";import"./chunk-WXGSYGWB.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
