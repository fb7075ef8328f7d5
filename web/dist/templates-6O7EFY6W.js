import{a as o,b as r,c as m}from"./chunk-HHVFX3PX.js";import"./chunk-XXWT3CBK.js";import"./chunk-I32JROUX.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
