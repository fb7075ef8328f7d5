import{a as o,b as r,c as m,d as p}from"./chunk-RISJHI5O.js";import"./chunk-CPGTBXZ3.js";import"./chunk-342BMCD7.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
